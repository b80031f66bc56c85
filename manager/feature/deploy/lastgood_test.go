package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
)

func (c *cluster) wantImageOf(service, want string) {
	c.Helper()
	if got := c.service(service).Spec.TaskTemplate.ContainerSpec.Image; got != want {
		c.Errorf("%s has image %s, want %s", service, got, want)
	}
}

func (c *cluster) labelWeb(label, value string) {
	web := project.Service{Spec: *ledger.Clone(c.service("web").Spec)}
	web.Spec.Labels = route.Number(web.Spec.Labels)
	web.Spec.Labels[label] = value
	c.send(web)
	time.Sleep(time.Minute)
}

func TestWhereTheRollbackOfAStackStops(t *testing.T) {
	withHook := func(c *cluster, image string) project.Project {
		file := c.site(image)
		file.Services[1].Spec.TaskTemplate.ContainerSpec.Image = "other"
		return file
	}
	for name, row := range map[string]struct {
		change func(*cluster)
		isStep bool
	}{
		"the hook of a failed deploy": {change: func(c *cluster) {
			c.deploy(withHook(c, "crash"), project.RolledBack)
			c.changeVariables(settingOf("FLAG", "on"))
		}},
		"the hook of a version that web has left": {change: func(c *cluster) {
			c.deploy(c.site("c"), project.Succeeded)
			c.play("service-rollback")
		}},
		"a deploy of only a hook": {func(c *cluster) { c.deploy(withHook(c, "b"), project.Succeeded) }, true},
		"an allowlist":            {func(c *cluster) { c.labelWeb("skein.routes.0.allow", "10.0.0.0/8") }, true},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(c.site("a"), project.Succeeded)
				c.deploy(c.site("b"), project.Succeeded)
				row.change(c)
				rollback := ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{})
				c.await(rollback, project.Succeeded)
				namesNextStep := func(text string) bool { return strings.Contains(text, "skein rollback shop") }
				if slices.ContainsFunc(rollback.Warnings, namesNextStep) != row.isStep {
					c.Errorf("the rollback warns: %q", rollback.Warnings)
				}
				if row.isStep {
					c.wantImageOf("web", "b")
					c.play("rollback")
				}
				c.wantImageOf("web", "a")
			})
		})
	}
}

func TestARollbackStepsOverMaintenance(t *testing.T) {
	for script, closed := range map[string]bool{
		"b; on; service-rollback":                      true,
		"b; on; off; service-rollback":                 false,
		"on; b; off; service-rollback":                 false,
		"on; off; b; on; service-rollback":             true,
		"b; on; c; service-rollback; service-rollback": true,
		"b; off; update a; c; on; rollback":            true,
		"on; docker-rollback":                          false,
	} {
		t.Run(script, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for step := range strings.SplitSeq("a; "+script, "; ") {
					switch step {
					case "a", "b", "c":
						c.deploy(c.site(step), project.Succeeded)
					case "on", "off":
						c.labelWeb("skein.routes.0.maintenance", step)
					default:
						c.play(step)
					}
				}
				c.wantImageOf("web", "a")
				if labels := c.service("web").Spec.Labels; ledger.InMaintenance(labels) != closed {
					c.Errorf("web has %v, want maintenance %v", labels, closed)
				}
			})
		})
	}
}

func TestASupersededRollbackOfAServiceStaysGood(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.play("deploy a db=a; deploy b db=b; service-rollback &")
		time.Sleep(2 * time.Second) // Its tasks run, and are still monitored.
		c.play("deploy c db=c; rollback")
		c.wantImageOf("web", "a")
		c.wantImageOf("db", "b")
	})
}
