package data

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const keepsCapacity = "old capacity stays until a new task is proven"

// judgeCapacity checks the order to stop a good process that served. Drains are left out by its caller.
func (r *rollouts) judgeCapacity(tx store.ReadTx, stopped *process) {
	c := r.open
	if c == nil || !c.fromRest || c.service != stopped.service || stopped.image == c.image {
		return
	}

	isProven := slices.ContainsFunc(r.processes, func(p *process) bool { return p.image == c.image && p.passedBy(time.Now()) })
	if isProven || r.mayGiveUpCapacity(tx, c, stopped) {
		return
	}

	if c.stoppedEarly == nil {
		c.stoppedEarly = map[uint64]bool{}
	}
	c.stoppedEarly[stopped.slot] = true
	r.counts["stopped before the proof"]++

	// A first batch that is scaled away leaves its turn to the next slot.
	firstBatch := 0
	for slot := range c.stoppedEarly {
		isKept := func(t *store.Task) bool { return t.Desired < api.TaskRemove }
		if slices.ContainsFunc(tx.TasksBySlot(stackService(tx, c.service).Id, slot, ""), isKept) {
			firstBatch++
		}
	}

	if r.order != "stop-first" || firstBatch > 1 {
		r.violate(keepsCapacity, "%v is stopped, and no task of %s has run for its monitor time", stopped, c.image)
	}
}

// mayGiveUpCapacity has the exceptions of the manual.
func (r *rollouts) mayGiveUpCapacity(tx store.ReadTx, c *change, stopped *process) bool {
	svc := stackService(tx, c.service)

	isOver := imageOf(svc) != c.image || !isUpdating(svc)
	isScaledDown := tx.Task(stopped.taskID).Desired == api.TaskRemove
	needsItsRoom := r.variant == "tight"
	hasOwnSteps := r.variant == "canary" && c.service == web
	lostNode := r.lastFault.After(c.began) || r.usableNodes() < len(r.machines)

	return isOver || isScaledDown || needsItsRoom || hasOwnSteps || lostNode
}

// isOnDownNodes reports whether the leader knows of no running task of a service on a node that is up.
func isOnDownNodes(tx store.ReadTx, service string) bool {
	return !slices.ContainsFunc(tx.TasksByService(stackService(tx, service).Id), func(t *store.Task) bool {
		return t.State == api.TaskRunning && tx.Node(t.NodeID).GetStatus().GetState() != "down"
	})
}
