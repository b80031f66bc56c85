package orchestrator

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/runtime/reason"
)

// rollbackConfig is that of the spec. Without one, a service that returns with its stack keeps the order of its updates: it may be healthy,
// and must lose no more requests on the way back than on the way there.
func rollbackConfig(svc *store.Service) *swarm.UpdateConfig {
	u := svc.Spec.UpdateConfig
	if u == nil || svc.Spec.RollbackConfig != nil {
		return svc.Spec.RollbackConfig
	}
	if why := svc.UpdateStatus.Why().Code; why == reason.StackRollback || why == reason.DeployFailed {
		return &swarm.UpdateConfig{Parallelism: u.Parallelism, Order: u.Order}
	}
	return nil
}

// ReplacesLost reports whether the restart policy gives a running task a successor when its node is lost.
func ReplacesLost(svc *store.Service, t *store.Task) bool {
	p := &pass{svc: svc}
	return p.conditionAllows(p.policy(t), t)
}
