package drive

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// goesOnWithoutLockedOut reports whether the locked-out tasks of a service leave the rest of the deploy alone. They fail it only if the
// deploy has brought them about, since a rollback then cures them.
func (p *pass) goesOnWithoutLockedOut(st *ledger.Step, svc *store.Service, status servicestatus.Status) bool {
	if p.Source == project.FromRollback || p.State == project.RollingBack || !st.Stake().IsResponsible() {
		return true
	}

	was := p.fallback().Services[st.Name].Spec
	if was == nil || svc.Job() {
		return false
	}
	replicasBefore, isReplicated := ledger.ReplicasOfSpec(was)
	addsReplicas := isReplicated && status.Wanted > replicasBefore
	return !addsReplicas && maps.Equal(mountSources(was), mountSources(svc.Spec))
}

// mountSources returns the sources of a spec's mounts by their targets.
func mountSources(spec *swarm.ServiceSpec) map[string]string {
	sources := map[string]string{}
	if container := spec.TaskTemplate.ContainerSpec; container != nil {
		for _, m := range container.Mounts {
			sources[m.Target] = m.Source
		}
	}
	return sources
}

// failureOfLockedOut returns how a deploy ends that has done all else, and has gone on without some database servers. It is nil if the
// deploy succeeds: it is no rollback, and each of those databases has a replica that runs.
func (p *pass) failureOfLockedOut() *failure {
	for _, st := range p.Steps {
		status := p.status[st.Name]
		if status.LockedOut > 0 && (p.Source == project.FromRollback || status.Ready == 0) {
			cause := *status.LockedOutCause
			cause.Message += ". All other changes were made"
			return &failure{cause: &cause, whyNoRollback: "that would not start the waiting task", stands: true}
		}
	}
	return nil
}
