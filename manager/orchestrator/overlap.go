package orchestrator

import (
	"skein/manager/orchestrator/policy"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/store/updatestate"
	"skein/scheduler"
)

// CertainOverlap returns how many new tasks are sure to run beside old ones at once, in an update of a service to its present spec.
func CertainOverlap(view store.ReadTx, svc *store.Service, pace updatestate.Pace, replicas int) int {
	p := &pass{o: New(), svc: svc, data: dataRules{view: view, svc: svc}}
	update := p.describeUpdate()
	overlap := policy.Overlap(update, updatestate.Rules{Pace: pace}, replicas)

	// Members take turns, and so may tasks that wait for what the old ones hold.
	req := p.o.facts(svc.Spec).req
	alwaysFits := update.SharesNodes && req.Reserve == (scheduler.Resources{}) && len(req.Generic) == 0
	if !alwaysFits || memberstate.IsMember(svc) {
		return min(overlap, 1)
	}
	return overlap
}
