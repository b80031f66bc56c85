package tasks

import (
	"encoding/json"

	"skein/agent/engine/record"
	"skein/agent/engine/stats"
	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/checkup"
)

// Memory is the part of the engine that deals with a node that runs out of memory.
type Memory interface {
	Rank(*api.Assignment)
	Forget(taskID string)
	Users(stack string) checkup.MemoryUsers
}

// RankForOOM implements task.OOMRanker.
func (x *Executor) RankForOOM(a *api.Assignment) {
	if x.cfg.Memory != nil {
		x.cfg.Memory.Rank(a)
	}
}

// HasOOMKill implements task.OOMWitness.
func (t *controller) HasOOMKill() bool {
	c := t.Engine.TaskContainer(t.a.TaskId)
	if c == nil {
		return false
	}

	r, _, _ := c.Watch()
	if !r.State.Active() {
		return false
	}
	meter, ok := stats.NewMeter(r.State.Pid)
	return ok && meter.Kills() > 0
}

// shortageOf returns nil unless the container was killed because its node ran out of memory.
func (t *controller) shortageOf(r record.Container) *task.MemoryShortage {
	if !r.State.OOMKilled || !r.State.OOMBelowLimit {
		return nil
	}

	shortage := &task.MemoryShortage{Hostname: t.Hostname}
	if t.Memory != nil {
		var serviceLabels map[string]string
		_ = json.Unmarshal(t.a.ServiceLabelsJson, &serviceLabels) // It is empty for a service without labels.

		// Whoever reads this task's error may have no right to the names in other stacks.
		shortage.LargestUsers = t.Memory.Users(serviceLabels[api.StackLabel]).String()
	}
	return shortage
}
