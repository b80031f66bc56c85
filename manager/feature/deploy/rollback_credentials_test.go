package deploy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// withKeys is a project that has one value as the variable TOKEN, which feeds web and a secret, and as API_KEY in an env_file.
func (c *cluster) withKeys(image, key string) project.Project {
	env := with(`"TaskTemplate":{"ContainerSpec":{"Env":["API_KEY=%s","URL=pg://u:%[1]s@db"]}}`, key)
	p := withSecret(shop(app("web", image, env, usesKey)), key)
	p.Source = &project.Source{
		Files: []project.SourceFile{{Name: "compose.yaml"}}, Basis: c.appRecord().Version,
		Values: map[string]string{"TOKEN": key}, Origins: map[string]project.ValueOrigin{"TOKEN": project.ValueFromFile},
		Uses: []project.Use{
			{Kind: project.UseEnvFile, Object: "shop_web", Key: "API_KEY", File: "app.env"},
			{Kind: project.UseEnv, Object: "shop_web", Key: "URL", Text: []string{"pg://u:${TOKEN}@db"}},
			{Kind: project.UseSecret, Object: "shop_key", Text: []string{"${TOKEN}"}},
		},
	}
	return p
}

// hasKey wants the image and the key of withKeys, the latter in all three places.
func (c *cluster) hasKey(want string) {
	c.Helper()
	image, key, _ := strings.Cut(want, " ")
	c.webHas(fmt.Sprintf("%s x1 [API_KEY=%s URL=pg://u:%[2]s@db] %[2]s", image, key))
}

// editStored changes the source in force and the variables as a client's Supply would.
func (c *cluster) editStored(edit func(source *project.Source, stored *appvars.Stack)) {
	c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
		id, _ := appvars.FindSource(tx, "shop", appvars.AfterAllRevisions)
		source, stored := ledger.Sources.Get(tx, id).Value, appvars.Stacks.Get(tx, "shop").Value
		edit(&source, &stored)
		tx.Add(ledger.Sources.Put(id, source), appvars.Stacks.Put("shop", stored))
		return nil
	}))
}

func markCommitted(key string) func(*project.Source, *appvars.Stack) {
	return func(source *project.Source, _ *appvars.Stack) {
		source.Memory = variables.Memory{Stack: "shop"}.After([]variables.Offer{
			{Named: variables.OfVariable("TOKEN"), Text: key, IsCommitted: true},
			{Named: variables.OfEnvFile("app.env", "API_KEY"), Text: key, IsCommitted: true},
		})
	}
}

// playKeys returns the warnings of the last rollback.
func (c *cluster) playKeys(script string) (warnings []string) {
	for step := range strings.SplitSeq(script, "; ") {
		switch words := strings.Fields(step); words[0] {
		case "deploy":
			c.deploy(c.withKeys(words[1], words[2]), project.Succeeded)
		case "failing":
			p := c.withKeys(words[1], words[2])
			p.Timeout = time.Second
			c.deploy(p, project.RolledBack)
		case "committed":
			c.editStored(markCommitted(words[1]))
		case "set":
			c.changeVariables(settingOf("TOKEN", words[1]))
		case "ci": // It rotates the stored TOKEN.
			next := c.nextRevision()
			c.editStored(func(_ *project.Source, stored *appvars.Stack) {
				stored.Undo = ledger.Clone(stored.Own)
				stored.Own.Variables["TOKEN"] = appvars.Variable{Value: &words[2], ByCI: true, Revision: next}
			})
			c.deploy(c.withKeys(words[1], words[2]), project.Succeeded)
		case "rm":
			c.must(c.call(removeRoute, "shop", nil))
		case "rollback":
			var request project.Rollback
			if len(words) > 1 {
				c.must(fmt.Sscan(words[1], &request.To))
			}
			warnings = ask[project.Plan](c, post+"rollback", "shop?plan=1", request).Warnings
			c.await(ask[project.Deploy](c, post+"rollback", "shop", request), project.Succeeded)
		case "service":
			web := c.service("web")
			var target *lineage.RollbackTarget
			c.store.View(func(tx store.ReadTx) { target = lineage.LastGood(tx, web) })
			request := &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: endpoint.RollbackLastGood, RollbackTo: target.Revision}
			reply, err := c.control.UpdateService(c.Context(), request)
			c.must(nil, err)
			warnings = reply.Warnings
			time.Sleep(time.Minute)
		default:
			c.play(step)
		}
	}
	return warnings
}

func (c *cluster) nextRevision() (next uint64) {
	c.store.View(func(tx store.ReadTx) { next = nextRevision(tx, "shop") })
	return next
}

func TestARollbackKeepsDeployedCredentials(t *testing.T) {
	const keeps, returns = "API_KEY, TOKEN: a rollback keeps", "API_KEY, TOKEN: this rollback brings back"
	for _, test := range []struct {
		name, script string
		want         string // for hasKey
		says         string
		recorded     string // the value of TOKEN for the next deploy, if it is not the one that runs
	}{
		{name: "code goes back", script: "deploy a key-1; deploy b key-2; rollback", want: "a key-2", says: keeps},
		{name: "only the key differs", script: "deploy a key-1; deploy b key-1; deploy b key-2; rollback", want: "b key-1", says: returns},
		{name: "by number", script: "deploy a key-1; deploy b key-1; deploy b key-2; rollback 1", want: "a key-2", says: `"skein rollback --to 1 shop"`},
		{name: "the advice works", script: "deploy a key-1; deploy b key-2; rollback; rollback 1", want: "a key-1", says: returns},
		{name: "a second goes further", script: "deploy a key-1; deploy b key-1; deploy c key-2; rollback; rollback", want: "a key-2"},
		{name: "so does a third", script: "deploy a key-1; deploy b key-2; deploy c key-3; deploy d key-4; rollback; rollback; rollback", want: "a key-4"},
		{name: "a second keeps the returned key", script: "deploy a key-1; deploy b key-2; deploy b key-3; rollback; rollback", want: "a key-2"},
		{name: "a second undoes the rotation", script: "deploy a key-1; deploy a key-2; deploy b key-2; rollback; rollback", want: "a key-1"},
		{name: "a second avoids what the first has left", script: "deploy a key-1; deploy c key-1; deploy b key-1; deploy c key-2; rollback; rollback", want: "a key-2"},
		{name: "two bad keys", script: "deploy a key-1; deploy a key-2; deploy a key-3; rollback; rollback", want: "a key-1"},
		{name: "an automatic rollback", script: "deploy a key-1; failing b key-2", want: "a key-1"},
		{name: "after an automatic one", script: "deploy a key-1; deploy a key-2; failing b key-2; rollback; rollback", want: "a key-1"},
		{name: "a committed value", script: "deploy a key-1; deploy b key-2; committed key-2; rollback", want: "a key-1"},
		{name: "a removed stack", script: "deploy a key-1; deploy b key-2; rm; rollback 1", want: "a key-2"},
		{name: "CI's rotation stays", script: "deploy a key-1; set key-2; deploy b key-2; ci c key-3; rollback", want: "b key-3"},
		{name: "CI's bad key", script: "deploy a key-1; set key-2; deploy b key-2; ci b key-3; rollback", want: "b key-2", says: returns},

		{name: "a service's code", script: "deploy a key-1; deploy b key-2; service", want: "a key-2", says: keeps},
		{name: "a service's key", script: "deploy a key-1; deploy b key-1; deploy b key-2; service", want: "b key-1", says: returns, recorded: "key-2"},
		{name: "a service twice", script: "deploy a key-1; deploy b key-2; deploy b key-3; service; service", want: "a key-2", recorded: "key-3"},
		{name: "a service, then the stack", script: "deploy a key-1; deploy b key-1; deploy c key-2; service; rollback", want: "a key-2"},
		{name: "a service and CI's bad key", script: "deploy a key-1; set key-2; deploy b key-2; ci b key-3; service", want: "b key-2", recorded: "key-3"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				warnings := strings.Join(c.playKeys(test.script), "\n")

				c.hasKey(test.want)
				if !strings.Contains(warnings, test.says) || strings.Contains(warnings, "key-") {
					c.Errorf("want %q and no value, got %q", test.says, warnings)
				}
				if test.says == keeps && strings.Contains(warnings, "earlier content") {
					c.Errorf("the secret stays, but the rollback says %q", warnings)
				}

				_, want, _ := strings.Cut(test.want, " ")
				if test.recorded != "" {
					want = test.recorded
				}
				for _, v := range c.appRecord().Variables {
					if v.Name == "TOKEN" && v.Value != want {
						c.Errorf("the next deploy gets %s, want %s", v.Value, want)
					}
				}
			})
		})
	}
}

func TestARollbackAddsNoCredential(t *testing.T) {
	inCluster(t, func(c *cluster) {
		plain := withSecret(shop(app("web", "a", usesKey)), "from-a-file")
		plain.Source = &project.Source{Files: []project.SourceFile{{Name: "compose.yaml"}}, ReadsDotEnv: []string{"shop_web"}}
		c.deploy(plain, project.Succeeded)

		c.playKeys("deploy b key-2; rollback")

		c.webHas("a x1 [] from-a-file")
		if values := c.appRecord().Source.Values; len(values) > 0 {
			c.Errorf("the source has %v", values)
		}
	})
}
