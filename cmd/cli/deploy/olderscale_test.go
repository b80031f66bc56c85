package deploy

import (
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
)

func TestScaleToZeroWaitsForTheEnd(t *testing.T) {
	var web swarm.Service
	web.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64)}
	nodes := []swarm.Node{{ID: "up"}, {ID: "down", Status: swarm.NodeStatus{State: swarm.NodeStateDown}}}
	for node, want := range map[string]bool{"up": true, "down": false} {
		synctest.Test(t, func(t *testing.T) {
			answers := script{"/services/web": {web}, "/nodes": {nodes}, "/tasks": {
				[]swarm.Task{taskOn(node, "starting", "running")},
				errdefs.ErrUnavailable,
				[]swarm.Task{taskOn(node, "running", "remove")},
				[]swarm.Task{taskOn(node, "shutdown", "remove")},
				errdefs.ErrInternal,
			}}
			r, _ := answers.run(t)
			confirmed, err := r.awaitScaleDown("web")
			sawEnd := len(answers["/tasks"]) == 1
			if err != nil || confirmed != want || sawEnd != want {
				t.Errorf("node %s: confirmed %v, saw the end %v, error %v", node, confirmed, sawEnd, err)
			}
		})
	}
}
