package drive

import (
	"fmt"

	"skein/manager/api"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/runtime/reason"
)

// This file reports the old tasks that ran out of memory before they had stopped. That says nothing about the new version, so it fails
// no deploy. But they may have lost the work that they were finishing.

// warnOfStopsOutOfMemory adds one line for each service. It waits for no task that is still stopping.
func (p *pass) warnOfStopsOutOfMemory() {
	for _, st := range p.Steps {
		svc := p.service(st.Name)
		if svc == nil || st.Written.IsZero() {
			continue
		}

		var killed []*store.Task
		p.tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
			if p.ranOutOfMemory(svc, t) {
				killed = append(killed, t.Task())
			}
			return true
		})
		if len(killed) > 0 {
			p.warnOnce(describeStopsOutOfMemory(svc, killed))
		}
	}
}

// ranOutOfMemory reports whether the kernel has killed an old task, or one of its processes, while this deploy replaced it.
func (p *pass) ranOutOfMemory(svc *store.Service, t store.TaskRef) bool {
	if !t.State().Terminal() || t.Updated() < p.Started.UnixNano() {
		return false
	}

	why := t.Status().Why()
	if why.Code != reason.OutOfMemory {
		return false
	}
	if t.State() == api.TaskShutdown {
		return true
	}

	// A new task that starts first may fill the node before the old one is told to stop.
	isOld := t.Created() < p.Started.UnixNano() && t.Revision() != svc.Revision
	return isOld && why.Node != "" && ledger.HasStartFirst(svc.Spec)
}

func describeStopsOutOfMemory(svc *store.Service, killed []*store.Task) string {
	who := fmt.Sprintf("old task %s of %s", killed[0].ID, svc.Name)
	if len(killed) > 1 {
		who += fmt.Sprintf(" (and %d more)", len(killed)-1)
	}

	const what = "ran out of memory before it had stopped, and may have lost its work"
	node := killed[0].Status.Why().Node
	switch {
	case node == "":
		return fmt.Sprintf("warning: %s %s: raise its memory limit", who, what)
	case ledger.HasStartFirst(svc.Spec):
		return fmt.Sprintf(`warning: %s %s: add memory to node %s, or set "order: stop-first" in update_config`, who, what, node)
	}
	return fmt.Sprintf("warning: %s %s: add memory to node %s, or run fewer tasks there", who, what, node)
}
