package volumeserver

import (
	"testing"

	"skein/manager/api"
	"skein/manager/feature"
)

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
