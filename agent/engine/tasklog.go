package engine

import (
	"skein/agent/engine/keptlogs"
	"skein/agent/engine/logopts"
	"skein/manager/api"
)

// TaskLog says where the log of a task is. Its Path is empty if the task has no container, or that keeps no log.
func (a API) TaskLog(id string) keptlogs.Task {
	c := a.TaskContainer(id)
	if c == nil {
		return keptlogs.Task{}
	}
	r, _, _ := c.Watch()
	labels := r.Config.Labels
	return keptlogs.Task{
		ID: id, Name: labels["com.docker.swarm.task.name"], Service: labels["com.docker.swarm.service.name"], ServiceID: labels["com.docker.swarm.service.id"],
		Stack: labels[api.StackLabel], Path: logopts.Path(a.containers.Dir(r.ID), r),
	}
}

// AllTaskLogs is TaskLog for each task that has a container.
func (a API) AllTaskLogs() (all []keptlogs.Task) {
	for _, id := range a.Tasks() {
		all = append(all, a.TaskLog(id))
	}
	return all
}
