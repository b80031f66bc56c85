package diagnose

import (
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/carotation"
)

func TestCARotationAdvice(t *testing.T) {
	rotating := &swarm.ClusterInfo{RootRotationInProgress: true}
	tests := []struct {
		name    string
		cluster *swarm.ClusterInfo
		state   swarm.NodeState
		want    string
	}{
		{"the cluster is not shown", nil, swarm.NodeStateDown, ""},
		{"no rotation", &swarm.ClusterInfo{}, swarm.NodeStateDown, ""},
		{"a node is down", rotating, swarm.NodeStateDown, "advice [(b) is down (a)] " + carotation.DownAdvice},
		{"no node is down", rotating, swarm.NodeStateReady, "advice [(a) (b)] " + carotation.SlowAdvice},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			e := &examination{cluster: &cluster{nodes: []swarm.Node{{ID: "a"}, {ID: "b", Status: swarm.NodeStatus{State: test.state}}}}}
			e.info.Swarm.Cluster = test.cluster

			got := ""
			for _, f := range e.checkCARotation() {
				got += fmt.Sprintf("%s %v %s", f.Severity, f.Details, f.Fix.Note)
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
