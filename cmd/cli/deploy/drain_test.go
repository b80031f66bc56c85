package deploy

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

func TestDrainNamesLastReplicas(t *testing.T) {
	planOf := func(tasks ...project.TaskChange) project.Plan {
		return project.Plan{Changes: []project.Change{{Name: "shop_web", Tasks: tasks}}}
	}
	unfit := project.TaskChange{Unfit: "no node"}
	for name, tc := range map[string]struct {
		plan           any
		other          swarm.Task
		answer         string // empty without a terminal
		named, refused bool
	}{
		"in a script":       {plan: planOf(unfit), named: true},
		"agreed":            {plan: planOf(unfit), answer: "y", named: true},
		"declined":          {plan: planOf(unfit), answer: "n", named: true, refused: true},
		"one task moves":    {plan: planOf(unfit, project.TaskChange{To: "b"}), answer: "n"},
		"another one runs":  {plan: planOf(unfit), other: taskOn("b", "running", "running"), answer: "n"},
		"the other is lost": {plan: planOf(unfit), other: taskOn("b", "running", "shutdown"), named: true},
		"a member is held":  {plan: project.Plan{Held: []string{"shop_web.1"}}, answer: "n", named: true, refused: true},
		"without a plan":    {plan: errdefs.ErrNotFound},
	} {
		r, printed := script{"/skein/drains/a/plan": {tc.plan}, "/tasks": {[]swarm.Task{taskOn("a", "running", "running"), tc.other}}}.run(t)
		r.cmd.SetIn(strings.NewReader(tc.answer))
		err := r.announceDrain("a", tc.answer != "")
		if (err != nil) != tc.refused || strings.Contains(printed.String(), "shop_web") != tc.named {
			t.Errorf("%s: %v, after %q", name, err, printed)
		}
	}
}

func TestDrainWaitsForTheEnd(t *testing.T) {
	draining := swarm.Node{Spec: swarm.NodeSpec{Availability: swarm.NodeAvailabilityDrain}}
	stopping := []swarm.Task{taskOn("a", "running", "shutdown")}
	for name, tc := range map[string]struct {
		later swarm.Node
		fails bool
	}{
		"ends":          {draining, false},
		"called off":    {swarm.Node{Spec: swarm.NodeSpec{Availability: swarm.NodeAvailabilityActive}}, true},
		"the node dies": {swarm.Node{Spec: draining.Spec, Status: swarm.NodeStatus{State: swarm.NodeStateDown}}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, _ := script{"/nodes/a": {draining, tc.later}, "/tasks": {stopping, stopping, nil}}.run(t)
			if err := r.awaitDrain("a"); (err != nil) != tc.fails {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func taskOn(node string, state, desired swarm.TaskState) swarm.Task {
	return swarm.Task{Slot: 1, NodeID: node, DesiredState: desired, Status: swarm.TaskStatus{State: state}}
}
