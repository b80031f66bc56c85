package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store/storetest"
)

func TestAnUnknownExternalVolume(t *testing.T) {
	nfs := with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"nas","Target":"/d","VolumeOptions":{"DriverConfig":{"Options":{"type":"nfs","o":"addr=nas.test","device":":/d"}}}}]}}`)
	setState := func(node, state string) func(*cluster) {
		return func(c *cluster) {
			storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: node, State: state}}})
		}
	}

	for _, test := range []struct {
		name       string
		mount      option
		unreported string // a node
		prepare    func(*cluster)
		refused    bool
		hints      bool
	}{
		{name: "a typo", mount: mounts("blog_pq"), refused: true, hints: true},
		{name: "a typo of a volume that the user may not see", mount: mounts("blog_pq"), prepare: func(c *cluster) { c.addAnn("deploy:shop") }, refused: true},
		{name: "a known volume", mount: mounts("blog_pg")},
		{name: "one that was just created", mount: mounts("fresh")},
		{name: "one on a node that is down", mount: mounts("fresh"), prepare: setState("n0", "down")},
		{name: "a volume that the file declares", mount: ownVolume("new")},
		{name: "a template", mount: mounts("data{{.Task.Slot}}")},
		{name: "a driver", mount: nfs},
		{name: "another stack has it with a driver", mount: mounts("nas"), prepare: func(c *cluster) { c.deployNeighbour("blog", nfs) }},
		{name: "a ready node has not reported", mount: mounts("new"), unreported: "n3"},
		{name: "a node that is down has not reported", mount: mounts("new"), unreported: "n3", prepare: setState("n3", "down")},
		{name: "the stack mounts it already", mount: mounts("new"), prepare: func(c *cluster) {
			c.deployAllowing(shop(app("db", "v0", mounts("new"), replicas(0))), project.Succeeded, "new")
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.addAnn("deploy")
				c.reportFrom("n0",
					&volumepb.Found{Name: "blog_pg", Kind: string(volume.Named), Id: "a", Generation: 1, Stack: "blog"},
					&volumepb.Found{Name: "fresh", Kind: string(volume.Named), Id: "b", Generation: 1, Empty: true})
				for _, node := range []string{"n1", "n2", "n3"} {
					if node != test.unreported {
						c.reportFrom(node)
					}
				}
				if test.prepare != nil {
					test.prepare(c)
				}

				notices := c.plan(shop(app("db", "v1", test.mount))).Notices
				i := slices.IndexFunc(notices, func(n project.PlanNotice) bool { return n.Refuses })
				if refused := i >= 0; refused != test.refused {
					t.Fatalf("got %+v, want refused: %v", notices, test.refused)
				}
				if test.refused && (notices[i].Allow != "blog_pq" || strings.Contains(notices[i].Text, "blog_pg") != test.hints) {
					t.Errorf("got %+v, want a hint: %v", notices[i], test.hints)
				}
			})
		})
	}
}
