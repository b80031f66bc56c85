package deploy

import (
	"net/http"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/runtime/backoff"
)

// This file waits for removed tasks where the managers give no verdict on scaling, as up to 0.13.0. Docker's bars overlook a task that is
// still starting, and a script may go on to copy its volume.

// awaitScaleDown waits until a service has no more tasks than it asks for. confirmed is false if some are left on nodes that are down.
func (r *run) awaitScaleDown(name string) (confirmed bool, _ error) {
	for announced := false; ; announced = true {
		surplus, err := r.surplusTasks(name)
		if err != nil || len(surplus) == 0 {
			return err == nil, err
		}
		var nodes []swarm.Node
		if err := r.read(http.MethodGet, "/nodes", nil, &nodes); err != nil && !errdefs.IsPermissionDenied(err) {
			return false, err
		}
		down := map[string]bool{}
		for _, node := range nodes {
			down[node.ID] = node.Status.State == swarm.NodeStateDown
		}
		if !slices.ContainsFunc(surplus, func(t swarm.Task) bool { return !down[t.NodeID] }) {
			r.warnOfUnconfirmedEnd(name)
			return false, nil
		}
		if !announced {
			r.announceRemovedTasks(name)
		}
		if err := backoff.Sleep(r.cmd.Context(), taskPoll); err != nil {
			return false, err
		}
	}
}

// surplusTasks returns the tasks that a scale-down has yet to end. Until the managers have chosen them, it could be any.
func (r *run) surplusTasks(name string) ([]swarm.Task, error) {
	var svc swarm.Service
	if err := r.read(http.MethodGet, "/services/"+name, nil, &svc); err != nil {
		return nil, err
	}
	mode := svc.Spec.Mode.Replicated
	if mode == nil || mode.Replicas == nil {
		return nil, nil
	}
	tasks, err := r.liveTasks("service", svc.ID)
	var removed []swarm.Task
	keptSlots := map[int]bool{}
	for _, t := range tasks {
		if t.DesiredState == swarm.TaskStateRemove {
			removed = append(removed, t)
		} else {
			keptSlots[t.Slot] = true
		}
	}
	if uint64(len(keptSlots)) > *mode.Replicas {
		return tasks, err
	}
	return removed, err
}
