package tasks

import (
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/engine/secretfiles"
	"skein/agent/task"
	"skein/manager/api"
)

// Rehearsal returns the container and the files that a task would have, for one that is no task.
func Rehearsal(a *api.Assignment, spec swarm.TaskSpec, hostname string, dependency task.Dependency) (container.CreateRequest, []secretfiles.File, error) {
	t := &controller{Config: Config{Hostname: hostname}, a: a, spec: spec, dependency: dependency}
	req, err := t.request()
	if err != nil {
		return req, nil, err
	}

	t.setStableHostname(req, true) // It runs on a restored volume.
	return req, t.files(), nil
}
