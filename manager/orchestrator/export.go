package orchestrator

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
)

const (
	// DueTo precedes the cause in the message of an update status.
	DueTo = " due to "
	// StackRollback begins the message of a rollback that is part of a whole stack's.
	StackRollback = "stack rolled back"
)

// UpToDate returns a function that reports whether a task of the service is what its spec asks for. It is valid as long as the view.
func UpToDate(view store.ReadTx, svc *store.Service) func(*store.Task) bool {
	p := &pass{o: New(), view: view, svc: svc, classes: map[uint64]class{}}
	return p.clean
}

// rollbackConfig is that of the spec. Without one, a service that returns with its stack keeps the order of its updates: it may be healthy,
// and must lose no more requests on the way back than on the way there.
func rollbackConfig(svc *store.Service) *swarm.UpdateConfig {
	if u := svc.Spec.UpdateConfig; u != nil && svc.Spec.RollbackConfig == nil && strings.HasPrefix(svc.UpdateStatus.GetMessage(), StackRollback) {
		return &swarm.UpdateConfig{Parallelism: u.Parallelism, Order: u.Order}
	}
	return svc.Spec.RollbackConfig
}

// withCause adds the message of a rollback's start to that of its end, if it has a cause: the status is all that Docker's clients show.
func withCause(end, start string) string {
	if strings.Contains(start, DueTo) {
		return end + ": " + start
	}
	return end
}

// ReplacesTasks reports whether an update from one spec to another needs new tasks.
func ReplacesTasks(from, to *swarm.ServiceSpec) bool { return fingerprint(from) != fingerprint(to) }
