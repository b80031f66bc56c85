package servicestatus

import (
	"fmt"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/serving"
)

// This file is about slots that have no node.

// CountSlots returns how many slots a service wants, and how many of them have no node or are about to lose it to a drain.
func CountSlots(tx store.ReadTx, svc *store.Service) (wanted, noNode int) {
	r := &reading{tx: tx, svc: svc}
	nodes := r.countWanted()

	losesNode := func(tx store.ReadTx, t *store.Task) bool {
		return orchestrator.OnDownNode(tx, t) || tx.Node(t.NodeID).GetAvailability() == string(swarm.NodeAvailabilityDrain)
	}
	for _, tasks := range serving.Slots(tx, svc.Id) {
		if (nodes == nil || nodes[tasks[0].NodeID]) && lacksNode(tx, tasks, losesNode) {
			r.NoNode++
		}
	}
	return r.Wanted, r.NoNode
}

// lacksNode reports whether a slot wants a task and has none on any node. A task for which nodeIsLost holds has no node.
func lacksNode(tx store.ReadTx, tasks []*store.Task, nodeIsLost func(store.ReadTx, *store.Task) bool) bool {
	waits := false
	for _, t := range tasks {
		if t.Live() && !nodeIsLost(tx, t) {
			return false
		}
		if t.Desired <= api.TaskRunning {
			refused := t.State < api.TaskAssigned && t.Status.GetErr() != ""
			waits = t.Live() || refused
		}
	}
	return waits
}

// Excuse takes the slots out of the verdict that have no node, or whose task was ended for good by its node or an operator. With
// needsProof, at least one other task must have passed its monitor time.
func (s *Status) Excuse(needsProof bool) {
	s.Excused = s.NoNode + s.Abandoned + s.excusedLockedOut
	failsForLockedOut := s.LockedOut > s.excusedLockedOut
	lacksProof := needsProof && s.Passed == 0
	if s.NoNode+s.Abandoned == 0 || failsForLockedOut || !s.Settled || lacksProof {
		return
	}
	s.Done = true
	s.Failure = nil
	var lacks []string
	if s.NoNode == 1 {
		lacks = append(lacks, "1 task still waits for a node")
	} else if s.NoNode > 1 {
		lacks = append(lacks, fmt.Sprintf("%d tasks still wait for a node", s.NoNode))
	}
	if s.Abandoned > 0 {
		lacks = append(lacks, fmt.Sprintf("%d stopped, and the restart policy starts no replacement", s.Abandoned))
	}
	s.Detail = strings.Join(lacks, "; ")
}
