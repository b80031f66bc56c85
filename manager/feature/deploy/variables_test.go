package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api/account"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/versions"
)

func (c *cluster) appRecord() project.Record {
	return ask[project.Record](c, "GET /skein/stacks/{id}/record", "shop?show-credentials", nil)
}

// fromFiles is a project whose variable PASS feeds the environment of web and of a hook, and a secret. API is for its build.
func (c *cluster) fromFiles(image, pass string) project.Project {
	url := with(`"TaskTemplate":{"ContainerSpec":{"Env":["URL=pg://%s@db"]}}`, pass)
	p := withSecret(shop(app("db", "pg"), app("migrate", image, url, hook("before")), app("web", image, url, usesKey)), pass)
	p.Source = &project.Source{
		Files: []project.SourceFile{{Name: "compose.yaml", Text: "image: " + image}}, Values: map[string]string{"PASS": pass},
		Built: []string{"shop_web"}, Basis: c.appRecord().Version,
		Uses: []project.Use{
			{Kind: project.UseEnv, Object: "shop_web", Key: "URL", Text: []string{"pg://${PASS}@db"}},
			{Kind: project.UseEnv, Object: "shop_migrate", Key: "URL", Text: []string{"pg://${PASS}@db"}},
			{Kind: project.UseSecret, Object: "shop_key", Text: []string{"${PASS}"}},
			{Kind: project.UseBuild, Object: "shop_web", Key: "services.web.build.args.API", Text: []string{"${API}"}},
		},
	}
	return p
}

func settingOf(name, value string) project.VariableChange {
	return project.VariableChange{Set: map[string]string{name: value}}
}

func (c *cluster) changeVariables(change project.VariableChange) project.VariableOutcome {
	c.Helper()
	outcome := ask[project.VariableOutcome](c, post+"variables", "shop", change)
	if outcome.Deploy != nil {
		c.await(*outcome.Deploy, project.Succeeded)
	}
	return outcome
}

// webHas wants "IMAGE xREPLICAS [ENVIRONMENT] SECRET", with the content of the secret that the service's tasks get.
func (c *cluster) webHas(want string) {
	c.Helper()
	spec := c.service("web").Spec
	var secret []byte
	c.store.View(func(tx store.ReadTx) { secret = versions.ForNode(tx, rotation.References(spec)[0].Key()).Data })
	container := spec.TaskTemplate.ContainerSpec
	if got := fmt.Sprintf("%s x%d %v %s", container.Image, *spec.Mode.Replicated.Replicas, container.Env, secret); got != want {
		c.Fatalf("web has %s, want %s", got, want)
	}
}

func TestAVariableChangesOnlyWhatItFeeds(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		c.play("scale 2; update b; rotate")
		c.takeRuns()
		c.changeVariables(project.VariableChange{Set: map[string]string{"FLAG": "on", "PASS": "old"}})
		c.webHas("b x2 [FLAG=on URL=pg://old@db] rotated")
		if runs := c.takeRuns(); runs != "web running, web running" {
			c.Errorf("these ran: %s", runs)
		}
		c.changeVariables(settingOf("PASS", "new"))
		c.changeVariables(project.VariableChange{Unset: []string{"FLAG"}})
		c.webHas("b x2 [URL=pg://new@db] new")
		c.deploy(c.fromFiles("c", "new"), project.Succeeded)
		c.webHas("c x2 [URL=pg://new@db] new")
		c.changeVariables(settingOf("PASS", "old"))
		c.webHas("c x2 [URL=pg://old@db] old")
	})
}

func TestARollbackKeepsVariables(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "leaked"), project.Succeeded)
		c.changeVariables(settingOf("GONE", "leaked"))
		c.deploy(c.fromFiles("b", "leaked"), project.Succeeded)
		c.changeVariables(project.VariableChange{Set: map[string]string{"PASS": "new"}, Unset: []string{"GONE"}})
		c.play("rollback; no-rollback")
		c.webHas("a x1 [URL=pg://new@db] new")
		if source := c.appRecord().Source; source.Files[0].Text != "image: a" || source.Outdated {
			c.Errorf("the record has %+v", source)
		}
	})
}

func TestAFailedRolloutTakesItsVariableBack(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		c.changeVariables(settingOf("PASS", "good"))
		change := settingOf("PASS", "bad")
		change.Timeout, change.Key = time.Second, "once"
		started := ask[project.VariableOutcome](c, post+"variables", "shop", change).Deploy
		c.resign()
		c.elect()
		c.await(*started, project.RolledBack)
		if again := ask[project.VariableOutcome](c, post+"variables", "shop", change).Deploy; again.ID != started.ID {
			c.Errorf("the repeated request has started %s", again.ID)
		}
		c.webHas("a x1 [URL=pg://good@db] good")
		if got := c.appRecord().Variables; len(got) != 1 || got[0].Value != "good" {
			c.Errorf("the record has %+v", got)
		}
	})
}

func TestDeploysThatMissedAChange(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		keeping := c.fromFiles("b", "old")
		keeping.Source.Kept = []string{"PASS"}
		c.deploy(c.fromFiles("a", "other"), project.Succeeded)
		c.refuses("apply", keeping, "have changed since")

		planned := c.fromFiles("b", "old")
		c.changeVariables(settingOf("PASS", "new"))
		c.refuses("apply", planned, "have changed since")

		planned.Source = nil // as another program sends it
		c.deploy(planned, project.Succeeded)
		c.webHas("b x1 [URL=pg://new@db] new")
		if !c.appRecord().Source.Outdated {
			c.Error("the stored file counts as deployed")
		}
	})
}

func TestChangesThatNeedNoDeploy(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		forBuild := c.changeVariables(settingOf("API", "x"))
		forPreviews := c.changeVariables(project.VariableChange{Set: map[string]string{"PASS": "test"}, Previews: true})
		if forBuild.Deploy != nil || len(forBuild.Warnings) != 1 || forPreviews.Deploy != nil {
			c.Errorf("got %+v and %+v", forBuild, forPreviews)
		}
		c.webHas("a x1 [URL=pg://old@db] old")
		if got := c.appRecord(); !slices.Equal(got.Variables[0].Pending, []string{"shop_web"}) || got.Previews[0].Value != "test" {
			c.Errorf("the record has %+v", got)
		}
		if list := ask[[]project.Deploy](c, "GET /skein/deploys", "?stack=shop&variables", nil); len(list) != 3 || list[0].Author != list[2].Author {
			c.Errorf("the history has %+v", list)
		}
	})
}

func TestValuesAreShownOnlyOnRequest(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		outcome := c.changeVariables(settingOf("COLOUR", "mauve-7"))
		replacing := c.fromFiles("a", "old")
		with(`"TaskTemplate":{"ContainerSpec":{"Env":["COLOUR=own"]}}`)(&replacing.Services[2])
		for _, shown := range []any{
			outcome, c.plan(replacing),
			ask[any](c, "GET /skein/stacks/{id}/record", "shop", nil), ask[any](c, "GET /skein/stacks/{id}/diff", "shop", nil),
			ask[any](c, "GET /skein/deploys/{id}", outcome.Deploy.ID, nil),
		} {
			if text := string(ledger.Encode(shown)); strings.Contains(text, "mauve") || !strings.Contains(text, "COLOUR") {
				c.Errorf("want the name without the value: %s", text)
			}
		}
	})
}

func TestRefusedChangesOfVariables(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		c.refuses("variables", settingOf("A B", "x"), "invalid name")
		c.refuses("variables", settingOf("A", "\x00"), "NUL")
		c.refuses("variables", settingOf("A", string(make([]byte, maxVariableBytes+1))), "at most 100 KiB")
		c.refuses("variables", project.VariableChange{Unset: make([]string, 5000)}, "5000 variables are named, but stack shop can store at most 1000")
		c.refuses("variables", settingOf("COMPOSE_PROFILES", "preview"), "COMPOSE_PROFILES")
		c.refuses("variables", settingOf("PASS", ""), "env unset")
		c.refuses("variables", project.VariableChange{Unset: []string{"PASS"}}, "shop_key")
		c.refuses("variables", project.VariableChange{Unset: []string{"PAS"}}, "no variable PAS")
		c.must(c.call(post+"lock", "shop", project.Lock{}))
		c.refuses("variables", settingOf("PASS", "new"), "locked")
		c.refuses("variables", settingOf("API", "new"), "locked")
		if version := c.appRecord().Version; version != 0 {
			c.Errorf("%d changes were stored", version)
		}
	})
}

func TestTheFileOutlivesManyChanges(t *testing.T) {
	inCluster(t, func(c *cluster) {
		first := c.fromFiles("a", "leaked")
		c.deploy(first, project.Succeeded)
		for i := range 2 * ledger.KeptRevisions {
			c.changeVariables(settingOf("PASS", fmt.Sprint(i)))
		}
		c.webHas("a x1 [URL=pg://39@db] 39")
		c.deploy(withSecret(c.fromFiles("b", "39"), "leaked"), project.Succeeded)
		c.webHas("b x1 [URL=pg://39@db] 39")
	})
}

func TestReplacedContentNeedsConsent(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(image, content string) project.Project {
			return withSecret(shop(app("web", image, usesKey)), content)
		}
		for _, content := range []string{"leaked", "other", "leaked"} {
			c.deploy(file("a", content), project.Succeeded)
			c.webHas("a x1 [] " + content)
		}
		c.play("rotate")
		c.is(file("a", "other"))
		colleague := file("b", "leaked")
		c.deploy(colleague, project.Succeeded, "--restore-secret shop_key")
		c.webHas("b x1 [] rotated")
		colleague.RestoreSecrets = []string{"kye"}
		c.refuses("apply", colleague, "kye")
		colleague.RestoreSecrets = []string{"key"}
		c.deploy(colleague, project.Succeeded)
		c.webHas("b x1 [] leaked")
	})
}

func TestFilesOfOlderPages(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := account.StackFile{Text: "services:", Deploy: c.deploy(shop(app("web", "a")), project.Succeeded).ID}
		c.refuses("file", account.StackFile{Text: strings.Repeat("#", 2*account.MaxStackFile)}, "bytes")
		c.must(c.call(post+"file", "shop", file))
		for i := range maxPageFiles - 1 {
			c.must(c.call(post+"file", fmt.Sprint("gone", i), file))
		}
		if _, err := c.call(post+"file", "new", file); !errdefs.IsResourceExhausted(err) {
			c.Errorf("one file too many: %v", err)
		}
		time.Sleep(orphanLife + time.Second)
		c.must(c.call(post+"file", "new", file))
		if source := c.appRecord().Source; source.Files[0].Text != file.Text || source.Outdated {
			c.Errorf("the record has %+v", source)
		}
		c.deploy(c.fromFiles("b", "old"), project.Succeeded)
		if got := ask[account.StackFile](c, "GET /skein/stacks/{id}/file", "shop", nil); got.Text != "image: b" {
			c.Errorf("an older page gets %+v", got)
		}
	})
}

func TestAVariableKeepsItsScope(t *testing.T) {
	inCluster(t, func(c *cluster) {
		withoutReference := func(image string) project.Project {
			p := c.fromFiles(image, "old")
			p.Source.Uses = p.Source.Uses[:3]
			return p
		}
		c.deploy(withoutReference("a"), project.Succeeded)
		c.deploy(c.fromFiles("b", "old"), project.Succeeded)
		change := settingOf("API", "x")
		c.changeVariables(change)
		c.play("rollback")
		c.webHas("a x1 [URL=pg://old@db] old")
		c.deploy(withoutReference("c"), project.Succeeded)
		c.changeVariables(change)
		c.webHas("c x1 [URL=pg://old@db] old")
		if got := c.appRecord(); got.Scopes["API"] != project.ScopeReferences || got.Variables[0].Pending != nil {
			c.Errorf("the record has %+v", got)
		}
		change.Explicit = true
		c.changeVariables(change)
		c.webHas("c x1 [API=x URL=pg://old@db] old")
	})
}

func (c *cluster) wantRefusal(plan project.Plan, want bool) {
	c.Helper()
	if slices.ContainsFunc(plan.Notices, func(n project.PlanNotice) bool { return n.Refuses }) != want {
		c.Errorf("want a refusal: %t, got %v", want, plan.Notices)
	}
}

func TestConsentAroundAVariable(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		c.deploy(c.fromFiles("b", "old"), project.Succeeded)
		c.wantRefusal(ask[project.Plan](c, post+"rollback", "shop?plan=1", project.Rollback{}), false)
		change := settingOf("PASS", "new")
		change.Explicit = true
		c.changeVariables(change)

		plan := ask[project.Plan](c, post+"rollback", "shop?plan=1", project.Rollback{})
		c.wantRefusal(plan, false)
		if !strings.Contains(strings.Join(plan.Warnings, "\n"), "PASS: a rollback does not undo") {
			c.Errorf("the rollback does not name the variable that stays: %q", plan.Warnings)
		}

		c.play("rotate")
		c.changeVariables(change)
		c.webHas("b x1 [URL=pg://new@db] new")
	})
}

func TestTheRecordOfARemovedStack(t *testing.T) {
	inCluster(t, func(c *cluster) {
		want := func(when, environment string, isPurged bool) {
			c.Helper()
			if got := c.appRecord(); fmt.Sprint(got.RemovedEnv["shop_web"]) != environment || got.Purged != isPurged {
				c.Errorf("%s: the record has %v, and Purged is %v", when, got.RemovedEnv, got.Purged)
			}
		}
		want("new", "[]", false)
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		want("deployed", "[]", false)

		c.must(c.call(removeRoute, "shop", nil))
		want("removed", "[URL=pg://old@db]", false)
		if got := ask[project.Record](c, "GET /skein/stacks/{id}/record", "shop", nil); got.RemovedEnv != nil {
			c.Errorf("without asking for credentials, the record has %v", got.RemovedEnv)
		}

		c.must(c.call(removeRoute, "shop?purge=1", nil))
		want("purged", "[]", true)
		c.deploy(c.fromFiles("a", "new"), project.Succeeded)
		want("deployed again", "[]", false)
	})
}

func TestARemovedStackListsTheVariablesOfItsNextDeploy(t *testing.T) {
	for _, test := range []struct {
		name, removal string
		unset         []string
		want          []string
	}{
		{name: "removed", removal: "shop", want: []string{"PASS=old"}},
		{name: "unset afterwards", removal: "shop", unset: []string{"PASS"}},
		{name: "removed with its volumes", removal: "shop?purge=1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(c.fromFiles("a", "old"), project.Succeeded)
				c.must(c.call(removeRoute, test.removal, nil))
				if test.unset != nil {
					ask[project.VariableOutcome](c, post+"variables", "shop", project.VariableChange{Unset: test.unset})
				}

				var got []string
				record := c.appRecord()
				for _, v := range record.Variables {
					got = append(got, v.Name+"="+v.Value)
					if len(v.UsedBy) > 0 {
						c.Errorf("%s is used by %v, which are removed", v.Name, v.UsedBy)
					}
					if given := record.Source.Values[v.Name]; given != v.Value {
						c.Errorf("the next deploy would get %q for %s", given, v.Name)
					}
				}
				if !slices.Equal(got, test.want) {
					c.Errorf("got %q, want %q", got, test.want)
				}

				for _, v := range ask[project.Record](c, "GET /skein/stacks/{id}/record", "shop", nil).Variables {
					if v.Value != "" {
						c.Errorf("without asking for credentials, the record has the value of %s", v.Name)
					}
				}
			})
		})
	}
}

func TestConsentAfterRemoval(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(content string) project.Project { return withSecret(shop(app("web", "a", usesKey)), content) }
		c.deploy(file("leaked"), project.Succeeded)
		c.play("rotate")
		c.purgeShop(2)
		c.wantRefusal(c.plan(file("leaked")), true)
		c.wantRefusal(c.plan(file("rotated")), false)
		agreed := file("leaked")
		agreed.RestoreSecrets = []string{"key"}
		c.wantRefusal(c.plan(agreed), false)
		c.deploy(file("rotated"), project.Succeeded)
		c.deploy(file("leaked"), project.Succeeded)
		c.webHas("a x1 [] rotated")
	})
}
