package orchestrator

import (
	"reflect"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/runtime/reason"
)

// UpToDate returns a function that reports whether a task of the service is what its spec asks for. It is valid as long as the view.
func UpToDate(view store.ReadTx, svc *store.Service) func(*store.Task) bool {
	p := &pass{o: New(), view: view, svc: svc, classes: map[uint64]class{}}
	return p.clean
}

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

// ReplacesTasks reports whether an update from one spec to another needs new tasks.
func ReplacesTasks(from, to *swarm.ServiceSpec) bool { return fingerprint(from) != fingerprint(to) }

// SameTemplate reports whether two task templates mean the same. Unlike ReplacesTasks it counts placement constraints, and knows nothing
// of published ports and the versions of secrets, which are not in a template.
func SameTemplate(a, b swarm.TaskSpec) bool {
	if reflect.DeepEqual(a, b) { // The usual case needs no fingerprints.
		return true
	}

	sameConstraints := slices.Equal(fill(&a.Placement).Constraints, fill(&b.Placement).Constraints)
	return sameConstraints && !ReplacesTasks(&swarm.ServiceSpec{TaskTemplate: a}, &swarm.ServiceSpec{TaskTemplate: b})
}

// ReplacesLost reports whether the restart policy gives a running task a successor when its node is lost.
func ReplacesLost(svc *store.Service, t *store.Task) bool {
	p := &pass{svc: svc}
	return p.conditionAllows(p.policy(t), t)
}
