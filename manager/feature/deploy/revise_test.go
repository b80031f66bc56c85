package deploy

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/revise"
)

// site is fromFiles with a route and a volume for web.
func (c *cluster) site(image string) project.Project {
	file := c.fromFiles(image, "old")
	with(`"Labels":{"skein.routes":"a.test"},"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"pg","Target":"/pg"}]}}`)(&file.Services[2])
	return file
}

func (c *cluster) rollBackExactly(to uint64) (warnings []string) {
	web := c.service("web")
	reply, err := c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: "revision", RollbackTo: to})
	c.must(nil, err)
	return reply.Warnings
}

// TestWhatEachChangeKeeps sets each value by hand, and then has each kind of writer ask for a spec without it. The manual must show the result.
func TestWhatEachChangeKeeps(t *testing.T) {
	type row struct {
		value revise.Value
		set   func(*cluster)
		isIn  func(*swarm.ServiceSpec) bool
	}
	labelRow := func(value revise.Value, label, text string) row {
		set := func(c *cluster) {
			web := project.Service{Spec: *ledger.Clone(c.service("web").Spec)}
			web.Spec.Labels[label] = text
			c.send(web)
		}
		option := label[strings.LastIndex(label, "."):] // A route may get a number.
		return row{value, set, func(s *swarm.ServiceSpec) bool {
			return slices.ContainsFunc(ledger.SortedKeys(s.Labels), func(key string) bool { return strings.HasSuffix(key, option) && s.Labels[key] == text })
		}}
	}
	rows := []row{
		{revise.Replicas, func(c *cluster) { c.play("scale 2") }, func(s *swarm.ServiceSpec) bool { return *s.Mode.Replicated.Replicas == 2 }},
		{revise.Secrets, func(c *cluster) { c.play("rotate") }, func(s *swarm.ServiceSpec) bool { return rotation.References(s)[0].Version == 2 }},
		{revise.Variables, func(c *cluster) { c.changeVariables(settingOf("PASS", "new")) }, func(s *swarm.ServiceSpec) bool {
			return slices.Contains(s.TaskTemplate.ContainerSpec.Env, "URL=pg://new@db")
		}},
		labelRow(revise.Gates, "skein.routes.allow", "10.0.0.0/8"),
		labelRow(revise.Policies, "skein.backup.pg.to", "t"),
		labelRow(revise.Maintenance, "skein.routes.maintenance", "on"),
	}
	writers := []func(c *cluster, first *swarm.ServiceSpec){
		func(c *cluster, _ *swarm.ServiceSpec) {
			file := c.site("c")
			file.Source = nil // A client that sends its files has applied the variables itself.
			c.deploy(file, project.Succeeded)
		},
		func(c *cluster, first *swarm.ServiceSpec) { c.send(project.Service{Spec: *first}) },
		func(c *cluster, _ *swarm.ServiceSpec) { c.play("rollback") },
		func(c *cluster, _ *swarm.ServiceSpec) { c.play("service-rollback") },
		func(c *cluster, _ *swarm.ServiceSpec) { c.rollBackExactly(1) },
	}
	table := "| set by hand | `skein deploy` | `service update` | `skein rollback STACK` | `skein rollback SERVICE` | `service rollback` |\n|---|---|---|---|---|---|\n"
	for _, row := range rows {
		table += fmt.Sprintf("| %s |", row.value)
		for _, write := range writers {
			inCluster(t, func(c *cluster) {
				c.deploy(c.site("a"), project.Succeeded)
				first := c.service("web").Spec
				c.deploy(c.site("b"), project.Succeeded)
				row.set(c)
				time.Sleep(time.Minute)
				before := c.service("web")
				if row.isIn(first) || !row.isIn(before.Spec) {
					c.Fatalf("%s: the test has not set it", row.value)
				}
				write(c, first)
				if row.isIn(c.service("web").Spec) {
					table += " kept |"
				} else {
					table += " replaced |"
				}
			})
		}
		table += "\n"
	}
	manual, err := os.ReadFile("../../../docs/reference/deploy.md")
	if err != nil || strings.Count(string(manual), table+"\n") != 1 {
		t.Errorf("docs/reference/deploy.md (%v) does not show once what the writers do:\n%s", err, table)
	}
}

func TestTheRollbackOfAServiceKeepsVariables(t *testing.T) {
	for script, want := range map[string]string{
		"service-rollback":                             "b x1",
		"scale 2; service-rollback":                    "b x2",
		"service-rollback; service-rollback":           "a x1",
		"rollback; service-rollback":                   "a x1",
		"update d; service-rollback; service-rollback": "b x1",
		"update sick failure=rollback":                 "c x1",
	} {
		t.Run(script, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, image := range []string{"a", "b", "c"} {
					c.deploy(c.fromFiles(image, "leaked"), project.Succeeded)
				}
				c.changeVariables(settingOf("PASS", "new"))
				c.play(script)
				c.webHas(want + " [URL=pg://new@db] new")
			})
		})
	}
}

func TestAServiceReturnsFromVariablesThatFail(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		c.deploy(c.fromFiles("b", "old"), project.Succeeded)
		change := settingOf("PASS", "bad")
		change.NoRollback = true
		ask[project.VariableOutcome](c, post+"variables", "shop", change)
		time.Sleep(time.Second)
		c.play("pause; service-rollback")
		c.webHas("b x1 [URL=pg://old@db] old")
	})
}

func TestAnExactRollbackWarnsOfAReplacedVariable(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		c.changeVariables(settingOf("PASS", "new"))
		c.play("update b")
		namesIt := func(text string) bool { return strings.Contains(text, "PASS") }
		if warnings := c.rollBackExactly(2); slices.ContainsFunc(warnings, namesIt) {
			c.Errorf("the revision has the new value: %q", warnings)
		}
		if warnings := c.rollBackExactly(1); !slices.ContainsFunc(warnings, namesIt) {
			c.Errorf("the revision has the old value: %q", warnings)
		}
		c.webHas("a x1 [URL=pg://old@db] new") // The secret that the variable feeds stays rotated.
	})
}

func TestADeployOfAServiceThatWasScaledToZero(t *testing.T) {
	routed := with(`"Labels":{"skein.routes":"a.test"}`)
	for _, row := range []struct {
		name, image string
		options     []option
		replicas    uint64
		warns       bool
	}{
		{"a changed site", "b", []option{routed}, 3, true},
		{"a changed service with a port", "b", []option{port(8080)}, 3, true},
		{"an unchanged site", "a", []option{routed}, 0, true},
		{"an unchanged service with a port", "a", []option{port(8080)}, 0, true},
		{"a changed worker", "b", nil, 0, true},
		{"a file that says 0", "b", []option{routed, replicas(0)}, 0, false},
		{"a version that fails", "sick", []option{routed}, 0, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "a", row.options...)), project.Succeeded)
				c.play("scale 3; scale 0")
				started := c.apply(shop(app("web", row.image, row.options...)))
				time.Sleep(10 * time.Minute)
				warns := slices.ContainsFunc(started.Warnings, func(text string) bool { return strings.Contains(text, "scaled to 0") })
				if got := *c.service("web").Spec.Mode.Replicated.Replicas; got != row.replicas || warns != row.warns {
					c.Errorf("got %d replicas and the warnings %q", got, started.Warnings)
				}
			})
		})
	}
}

func TestOnlyADeployStartsAStoppedSite(t *testing.T) {
	inCluster(t, func(c *cluster) {
		for _, image := range []string{"a", "b", "c"} {
			c.deploy(c.site(image), project.Succeeded)
		}
		c.play("scale 0")
		c.changeVariables(settingOf("PASS", "new"))
		c.play("rotate; rollback; service-rollback")
		c.webHas("a x0 [URL=pg://new@db] rotated")
	})
}

func TestAFailedDeployKeepsTheVariablesThatItSuperseded(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "leaked"), project.Succeeded)
		ask[project.VariableOutcome](c, post+"variables", "shop", settingOf("PASS", "new"))
		broken := c.fromFiles("sick", "new")
		broken.Supersede = true
		c.deploy(broken, project.RolledBack)
		if got := c.service("web").Spec.TaskTemplate.ContainerSpec; got.Image != "a" || !slices.Equal(got.Env, []string{"URL=pg://new@db"}) {
			c.Errorf("web runs %s with %q", got.Image, got.Env)
		}
	})
}
