package volumeserver

import (
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/feature"
)

func TestRemoveKeepsTheVolumeOfAService(t *testing.T) {
	for _, test := range []struct {
		name    string
		request volume.Request
		isKept  bool
	}{
		{name: "a service without a task uses it", request: volume.Request{Name: "db", Node: "a"}, isKept: true},
		{name: "with force", request: volume.Request{Name: "db", Node: "a", Force: true}},
		{name: "no service uses it", request: volume.Request{Name: "spare", Node: "a"}},
	} {
		inCluster(t, test.name, func(t *testing.T, c *cluster) {
			c.reportWriter(uint32(api.TaskShutdown))

			_, err := c.Remove(t.Context(), test.request)

			isKept := c.nodes["a"].disk[test.request.Name] != nil
			if isKept != test.isKept || errdefs.IsConflict(err) != test.isKept {
				t.Errorf("got %v, and the volume is kept: %v; want it kept: %v", err, isKept, test.isKept)
			}
		})
	}
}

func TestAVolumeIsOutOfReachWithoutAnyOfItsNodes(t *testing.T) {
	inCluster(t, "node a is down", func(t *testing.T, c *cluster) {
		c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "a", State: "down"}}})

		list, err := c.list(t.Context(), feature.Request{})
		c.must(err)

		// Node b has a copy of "spare" too.
		if len(list) != 2 || !list[0].OutOfReach || list[1].OutOfReach {
			t.Errorf("got %+v, want only db out of reach", list)
		}
	})
}
