package deploy

import (
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/stackvolume"
	"skein/manager/feature/deploy/ledger"
)

// The labels of a volume mount, by who has sent it.
const (
	sentByAdmin    = `"com.docker.stack.namespace":"shop"`
	sentByDeployer = sentByAdmin + `,"skein.volume.stack":"shop"`
)

func mountWithLabels(labels string) option {
	return with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"shop_data","Target":"/data","VolumeOptions":{"Labels":{%s}}}]}}`, labels)
}

func (c *cluster) hasDeployerLabel(name string) bool {
	return c.service(name).Spec.TaskTemplate.ContainerSpec.Mounts[0].VolumeOptions.Labels[stackvolume.Label] != ""
}

func TestTheSenderOfAFileIsNoChange(t *testing.T) {
	file := func(sender, image string) project.Project {
		return shop(app("migrate", "m", hook("before"), mountWithLabels(sender)), app("web", image, mountWithLabels(sender)))
	}
	for _, test := range []struct {
		name, first, second, image string
		changes, labelled          bool
	}{
		{"admin after deployer", sentByDeployer, sentByAdmin, "a", false, true},
		{"deployer after admin", sentByAdmin, sentByDeployer, "a", false, false},
		{"a deployer's release is confined, also its unchanged hook", sentByAdmin, sentByDeployer, "b", true, true},
		{"an admin's release is not", sentByDeployer, sentByAdmin, "b", true, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(file(test.first, "a"), project.Succeeded)
				c.takeRuns()

				next := file(test.second, test.image)
				if changes := c.plan(next).Changes; (len(changes) > 0) != test.changes {
					c.Errorf("the plan has %+v", changes)
				}
				c.deploy(next, project.Succeeded)
				if runs := c.takeRuns(); strings.Contains(runs, "migrate") != test.changes {
					c.Errorf("these ran: %q", runs)
				}

				for _, name := range []string{"migrate", "web"} {
					if got := c.hasDeployerLabel(name); got != test.labelled {
						c.Errorf("%s has the label: %v", name, got)
					}
				}
			})
		})
	}
}

func TestAnAdminRemovesTheLabelOfAServiceThatCannotStart(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "missing", mountWithLabels(sentByDeployer))), project.Failed)
		c.deploy(shop(app("web", "missing", mountWithLabels(sentByAdmin))), project.Failed)
		if c.hasDeployerLabel("web") {
			c.Error("web still has the label")
		}
	})
}

func TestADeployersScaleLeavesTasksUpToDate(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "a", mountWithLabels(sentByAdmin))), project.Succeeded)

		web := project.Service{Spec: *ledger.Clone(c.service("web").Spec)}
		mountWithLabels(sentByDeployer)(&web)
		c.send(web)
		c.play("scale 3")

		filters := map[string]*api.StringList{"_up-to-date": {Values: []string{"true"}}}
		tasks, err := c.control.ListTasks(c.Context(), &api.ListRequest{Filters: filters})
		c.must(nil, err)
		if len(tasks.Json) != 3 {
			c.Errorf("the progress display gets %d tasks, want 3", len(tasks.Json))
		}
	})
}
