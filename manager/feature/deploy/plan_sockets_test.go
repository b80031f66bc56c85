package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/volumegroup"
)

func TestAdviceToWatchAllNodes(t *testing.T) {
	tests := []struct {
		name, constraint string
		wantsAdvice      bool
	}{
		{name: "on any node", constraint: "node.hostname != none", wantsAdvice: true},
		{name: "on workers", constraint: "node.role == worker", wantsAdvice: true},
		{name: "on managers", constraint: "node.role==manager"},
		{name: "not on workers", constraint: "node.role != worker"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				compose := with(`"Labels":{%q:%q}`, project.LabelReader, project.ReaderCompose)
				placed := with(`"TaskTemplate":{"Placement":{"Constraints":[%q]}}`, test.constraint)

				notices := c.plan(shop(app("watcher", "v1", mounts(), binds(volumegroup.DockerSocket+":/s:ro"), compose, placed))).Notices

				advises := func(n project.PlanNotice) bool { return strings.Contains(n.Text, "mode: global") }
				if slices.ContainsFunc(notices, advises) != test.wantsAdvice {
					c.Errorf("got %v", notices)
				}
			})
		})
	}
}
