package deploy

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// TestProtectionBelongsToTheVolume plays scripts against services that mount the volume pg. See playWithPolicies for their words.
func TestProtectionBelongsToTheVolume(t *testing.T) {
	for _, row := range []struct{ script, want string }{
		// Deploys.
		{"deploy web:a backup.to=t; deploy web:b; unchanged web:b", "web:b backup.to=t"},
		{"deploy web:a backup.to=t; deploy web:a backup.enabled=off; deploy web:a", "web:a"},
		{"deploy web:a standby.failover=30s; deploy web:a; unchanged web:a", "web:a standby.failover=off"},
		{"deploy web:a backup.to=t; deploy db:a", "db:a backup.to=t"},
		{"deploy web:a backup.to=t; update web:a", "web:a"},
		{"deploy web:a backup.to=t; deploy-for-good cache:sick unmounted + db:a after=cache; deploy db:a", "db:a backup.to=t"},
		{"deploy web:a backup.to=t; deploy-for-good db:sick; update db:a; deploy db:a", "db:a"},

		// The stock docker stack deploy.
		{"docker web:a backup.to=t standby.failover=30s; docker web:b", "web:b backup.to=t standby.failover=off"},
		{"docker web:a backup.to=t; docker web:a backup.enabled=off", "web:a backup.enabled=off"},
		{"docker web:a backup.to=t; docker db:a", "db:a backup.to=t"},
		{"docker web:a backup.to=t + db:a; docker web:a + db:a backup.to=u", "db:a backup.to=u + web:a"},
		{"docker web:a backup.to=t; docker web:a &; update web:a", "web:a"},
		{"docker web:a backup.to=t; docker web:a &; update web:a backup.to=t standby.failover=30s", "web:a backup.to=t standby.failover=30s"},
		{"docker web:a; docker web:sick backup.to=t", "web:a backup.to=t"},

		// Rollbacks of a stack.
		{"deploy web:a; deploy web:b backup.to=t; rollback", "web:a backup.to=t"},
		{"deploy web:a; deploy web:b; update web:b backup.to=t; rollback", "web:a backup.to=t"},
		{"deploy web:a; deploy web:b; deploy web:b backup.to=t; rollback", "web:b backup.to=t"},
		{"deploy web:a; deploy web:b; deploy web:b backup.to=t; rollback; rollback", "web:a backup.to=t"},
		{"deploy web:a backup.to=t; deploy web:a backup.enabled=off; rollback", "web:a backup.to=t"},
		{"deploy web:a; deploy db:b backup.to=t; rollback", "web:a backup.to=t"},
		{"deploy web:a backup.to=t backup.keep=2; deploy db:a backup.to=t backup.keep=9; deploy web:b backup.enabled=off; stack-to 1", "web:a backup.keep=9 backup.to=t"},

		// Deploys that fail.
		{"deploy web:a; deploy web:sick backup.to=t", "web:a backup.to=t"},
		{"deploy web:a backup.to=t; deploy web:sick backup.enabled=off", "web:a backup.to=t"},
		{"deploy web:a; deploy web:a + db:sick backup.to=t", "web:a backup.to=t"},
		{"deploy web:a; deploy db:sick backup.to=t", "web:a backup.to=t"},

		// Rollbacks of a service.
		{"deploy web:a failure=rollback; update web:sick failure=rollback backup.to=t", "web:a backup.to=t"},
		{"deploy web:a; update web:b standby.failover=30s; docker-rollback", "web:a standby.failover=off"},
		{"deploy web:a; update web:a backup.to=t; docker-rollback", "web:a backup.to=t"},
		{"deploy web:a backup.to=t; update web:a; docker-rollback", "web:a backup.to=t"},
		{"deploy web:a; deploy web:b; deploy web:b backup.to=t; service-rollback; service-rollback", "web:a backup.to=t"},
		{"deploy web:a; update web:b; update web:c backup.to=t; service-to 1", "web:a backup.to=t"},
		{"deploy web:a unmounted + db:a; update web:b backup.to=t; docker-rollback", "db:a backup.to=t + web:a"},
		{"deploy web:a unmounted + db:a; update web:sick failure=rollback backup.to=t", "db:a backup.to=t + web:a"},
	} {
		t.Run(row.script, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithPolicies(row.script)
				var got []string
				c.store.View(func(tx store.ReadTx) {
					for _, svc := range ledger.ServicesOf(tx, "shop") {
						got = append(got, describePolicies(svc))
						if status := servicestatus.Read(tx, svc, time.Now(), time.Now()); !status.Done {
							c.Errorf("%s has not converged: %+v", svc.Name, status)
						}
					}
				})
				slices.Sort(got)
				if got := strings.Join(got, " + "); got != row.want {
					c.Errorf("got %s, want %s", got, row.want)
				}
			})
		})
	}
}

func TestARollbackThatKeepsAPolicyRestoresCredentials(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playWithPolicies("deploy web:a")
		web := c.service("web")
		next := ledger.Encode(fileWithPolicies("web:b backup.to=t").Services[0].Spec)
		const credentials = "eyJ1c2VybmFtZSI6ImFubiJ9" // {"username":"ann"}
		c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, SpecJson: next, RegistryAuth: credentials}))
		time.Sleep(time.Minute)
		c.playWithPolicies("docker-rollback")
		if web = c.service("web"); web.RegistryAuth(web.Revision) != nil {
			c.Error("the earlier image is pulled with the credentials of the later one")
		}
	})
}

// fileWithPolicies reads "NAME:IMAGE WORD ... + ...". Each service mounts pg unless it says "unmounted". "backup.to=t" is a label of pg.
func fileWithPolicies(text string) project.Project {
	var services []project.Service
	for service := range strings.SplitSeq(text, " + ") {
		words := strings.Fields(service)
		options := scriptedOptions(words)
		if !slices.Contains(words, "unmounted") {
			options = append(options, with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"pg","Target":"/pg"}]}}`))
		}
		for _, word := range words {
			if label, value, _ := strings.Cut(word, "="); strings.HasPrefix(label, "routes.") {
				options = append(options, with(`"Labels":{"skein.%s":%q}`, label, value))
			} else if strings.Contains(label, ".") {
				options = append(options, with(`"Labels":{"skein.%s":%q}`, strings.Replace(label, ".", ".pg.", 1), value))
			}
		}
		name, image, _ := strings.Cut(words[0], ":")
		services = append(services, app(name, image, options...))
	}
	return shop(services...)
}

func describePolicies(svc *store.Service) string {
	text := strings.TrimPrefix(svc.Name, "shop_") + ":" + svc.Spec.TaskTemplate.ContainerSpec.Image
	labels := protection.Labels(svc.Spec)
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		text += " " + strings.NewReplacer("skein.", "", ".pg.", ".").Replace(label) + "=" + labels[label]
	}
	return text
}

// playWithPolicies is play with the files of fileWithPolicies, and some more verbs.
func (c *cluster) playWithPolicies(script string) {
	for step := range strings.SplitSeq(script, "; ") {
		verb, argument, _ := strings.Cut(step, " ")
		number, _ := strconv.ParseUint(argument, 10, 32) // 0 for the verbs that take none
		switch verb {
		case "deploy":
			c.apply(fileWithPolicies(argument))
		case "deploy-for-good":
			file := fileWithPolicies(argument)
			file.NoRollback = true
			c.apply(file)
		case "unchanged":
			plan := c.plan(fileWithPolicies(argument))
			if len(plan.Changes) > 0 || !strings.Contains(fmt.Sprint(plan.Warnings), "volume pg keeps its") {
				c.Errorf("want an empty plan with a warning, got %s", ledger.Encode(plan))
			}
		case "update":
			c.send(fileWithPolicies(argument).Services[0])
		case "docker":
			c.sendAsDocker(fileWithPolicies(argument))
		case "stack-to":
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: number}), project.Succeeded)
		case "service-to":
			web := c.service("web")
			c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: "revision", RollbackTo: number}))
		default:
			c.playStep(strings.Fields(step))
		}
		if !strings.HasSuffix(step, "&") {
			time.Sleep(time.Minute)
		}
		synctest.Wait()
	}
}

// sendAsDocker does what docker stack deploy --prune and the gateway do together.
func (c *cluster) sendAsDocker(file project.Project) {
	key := api.NewID()
	request := func(n project.Notice, send func() (any, error)) {
		n.Key, n.Pending = key, true
		c.must(c.call(project.RouteNotice, "shop", n))
		c.must(send())
		c.must(c.call(project.RouteNotice, "shop", project.Notice{Key: key}))
	}
	var deployed []*store.Service
	c.store.View(func(tx store.ReadTx) { deployed = ledger.ServicesOf(tx, "shop") })
	for _, svc := range deployed {
		if !slices.ContainsFunc(file.Services, func(s project.Service) bool { return s.Spec.Name == svc.Name }) {
			request(project.Notice{Service: svc.Name, Removes: true}, func() (any, error) {
				return c.control.RemoveService(c.Context(), &api.RemoveRequest{Ref: svc.Id})
			})
		}
	}
	for _, s := range file.Services {
		request(project.Notice{Service: s.Spec.Name, Mentions: protection.Mentioned(&s.Spec)}, func() (any, error) {
			have := c.service(strings.TrimPrefix(s.Spec.Name, "shop_"))
			if have == nil {
				return c.control.CreateService(c.Context(), &api.CreateRequest{SpecJson: ledger.Encode(s.Spec)})
			}
			return c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: have.Id, Version: have.Meta.Version, SpecJson: ledger.Encode(s.Spec), FromFile: true})
		})
	}
}
