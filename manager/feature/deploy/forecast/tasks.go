package forecast

import (
	"cmp"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/runtime/reason"
)

// slot is a number, or the node for a global service.
type slot struct {
	number uint64
	node   string
}

// Tasks are the newest tasks of a service's slots that are meant to run.
type Tasks map[slot]*store.Task

// TasksOf returns those of a service, which need not exist.
func TasksOf(tx store.ReadTx, serviceID string) Tasks {
	tasks := Tasks{}
	for _, t := range tx.TasksByService(serviceID) {
		switch {
		case t.Desired > api.TaskRunning:
		case t.Slot == 0:
			tasks[slot{node: t.NodeID}] = t
		default:
			tasks[slot{number: t.Slot}] = t
		}
	}
	return tasks
}

// AlreadyUnfit counts the slots that have no node afterwards, and had none before, or one that is down.
func AlreadyUnfit(tx store.ReadTx, before, after Tasks) (count int) {
	for at, t := range after {
		old := before[at]
		if old == nil || t.State >= api.TaskAssigned {
			continue
		}
		// A waiting task beside one that serves is what an earlier update left that did not fit either.
		hadNone := old.State < api.TaskAssigned && old.Restarts.GetPredecessor() != api.Predecessor_SERVING
		if hadNone || orchestrator.OnDownNode(tx, old) {
			count++
		}
	}
	return count
}

// Compare returns what happened between two sets of tasks, and the ids of the nodes that numbered slots got.
func Compare(tx store.ReadTx, before, after Tasks) (changes []project.TaskChange, nodes map[uint64]string) {
	counts, nodes := map[project.TaskChange]int{}, map[uint64]string{}
	host := func(t *store.Task) string { return cmp.Or(tx.Node(t.NodeID).GetHostname(), t.NodeID) }
	for at, t := range before {
		if after[at] == nil && t.Live() {
			counts[project.TaskChange{Action: project.Remove, From: host(t)}]++
		}
	}
	for at, t := range after {
		c, old := project.TaskChange{Action: project.Create}, before[at]
		if old != nil && old.ID == t.ID && old.State >= api.TaskAssigned {
			continue
		}
		if t.State < api.TaskAssigned {
			c.Unfit = cmp.Or(t.Status.GetErr(), "no address or port is free")
			c.WrongPlatform = t.Status.Why().Code == reason.NoPlatform
		} else if c.To = host(t); at.number != 0 {
			nodes[at.number] = t.NodeID
		}
		if old != nil && old.Live() {
			if c.Action, c.From = project.Restart, host(old); c.Unfit == "" && old.NodeID != t.NodeID {
				c.Action = project.Move
			}
		}
		counts[c]++
	}
	for c, n := range counts {
		c.Count = n
		changes = append(changes, c)
	}
	slices.SortFunc(changes, func(a, b project.TaskChange) int {
		return cmp.Or(cmp.Compare(a.Action, b.Action), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To), cmp.Compare(a.Unfit, b.Unfit))
	})
	return changes, nodes
}
