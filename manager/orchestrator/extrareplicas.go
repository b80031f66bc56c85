package orchestrator

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/memberstate"
	"skein/manager/store/serving"
	"skein/manager/volumes"
)

// OOMRanks says which tasks of a service the kernel should kill first when their node runs out of memory. The zero value names none.
type OOMRanks struct {
	// HasExtras is set if all tasks but Protected are extra replicas.
	HasExtras bool
	// Protected is the id of the task that keeps the service up. It is empty while an update runs each replica twice.
	Protected    string
	Statefulness api.Statefulness

	// lastGoodAt is the revision of the service at which Protected was chosen for serving the last good version, or 0.
	lastGoodAt uint64
}

// IsExtra reports whether a task of the service is an extra replica.
func (r OOMRanks) IsExtra(taskID string) bool { return r.HasExtras && taskID != r.Protected }

// OOMRanksOf ranks the tasks of a service, which may be nil. Its last result saves a search of all tasks at each step of an update.
func OOMRanksOf(tx store.ReadTx, svc *store.Service, last OOMRanks) OOMRanks {
	switch {
	case svc == nil:
		return OOMRanks{}
	case svc.Job():
		return OOMRanks{Statefulness: api.Statefulness_STATEFUL_NEVER}
	case memberstate.IsMember(svc):
		return OOMRanks{Statefulness: api.Statefulness_STATEFUL_ALWAYS}
	case svc.Spec.Mode.Global != nil, replicasOwnVolumes(svc.Spec):
		return OOMRanks{}
	}

	ranks := OOMRanks{HasExtras: true, Protected: lastGoodTask(tx, svc, last), lastGoodAt: svc.Revision}
	if ranks.Protected == "" {
		ranks = protectFirstReplica(tx, svc)
	}

	if adjusted.Replicas(tx, svc) > 1 {
		ranks.Statefulness = api.Statefulness_STATEFUL_NEVER
	}
	return ranks
}

// lastGoodTask returns a task that serves the last good version of an unfinished update, or "". It takes the one that is replaced last.
func lastGoodTask(tx store.ReadTx, svc *store.Service, last OOMRanks) string {
	good := lastGoodSpec(svc)
	if good == nil {
		return ""
	}

	servesAlone := func(t store.TaskRef) bool {
		return serving.Staying.Ref(tx, t) && !runsTwiceOnNode(tx, t)
	}
	if t, exists := tx.TaskRef(last.Protected); exists && last.lastGoodAt == svc.Revision && servesAlone(t) {
		return last.Protected
	}

	isGood := map[uint64]bool{}
	for revision, spec := range svc.Revs {
		isGood[revision] = !lineage.ReplacesTasks(spec, good)
	}

	var candidates []store.TaskRef
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if isGood[t.Revision()] && t.Live() {
			candidates = append(candidates, t)
		}
		return true
	})
	for _, t := range slices.Backward(candidates) {
		if servesAlone(t) {
			return t.ID()
		}
	}
	return ""
}

// lastGoodSpec is nil unless an update or a rollback runs or is paused. The lineage keeps the last good spec as the previous one.
func lastGoodSpec(svc *store.Service) *swarm.ServiceSpec {
	switch swarm.UpdateState(svc.UpdateStatus.GetState()) {
	case swarm.UpdateStateUpdating, swarm.UpdateStatePaused:
		return svc.Previous
	case swarm.UpdateStateRollbackStarted, swarm.UpdateStateRollbackPaused:
		return svc.Spec
	}
	return nil
}

// protectFirstReplica takes the first replica that runs, or else the first that is starting.
func protectFirstReplica(tx store.ReadTx, svc *store.Service) (ranks OOMRanks) {
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		runs := t.State() == api.TaskRunning
		isCandidate := t.Live() && t.Desired() == api.TaskRunning && (runs || ranks.Protected == "")
		if !isCandidate || tx.Node(t.NodeID()).GetStatus().GetState() == string(swarm.NodeStateDown) {
			return true
		}

		ranks.HasExtras = true
		if runsTwiceOnNode(tx, t) {
			return true
		}
		ranks.Protected = t.ID()
		return !runs
	})
	return ranks
}

// runsTwiceOnNode reports whether a task shares its node with the other task of a start-first update of its slot. Neither is
// protected, since either version may be the one that leaks. With equal scores the kernel takes the larger, and not the database.
func runsTwiceOnNode(tx store.ReadTx, t store.TaskRef) bool {
	return slices.ContainsFunc(tx.TasksBySlot(t.ServiceID(), t.Slot(), ""), func(other *store.Task) bool {
		isWanted := other.Live() && other.Desired == api.TaskRunning
		return isWanted && other.ID != t.ID() && other.NodeID == t.NodeID()
	})
}

// replicasOwnVolumes reports whether each replica writes to a named volume that the others do not share.
func replicasOwnVolumes(spec *swarm.ServiceSpec) bool {
	if spec.TaskTemplate.ContainerSpec == nil {
		return false
	}
	hasCopyPerNode := volumes.KeepsOwnCopies(spec) || volumes.SpreadsReplicas(spec)

	return slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, func(m mount.Mount) bool {
		switch {
		case m.ReadOnly || m.Source == "":
			return false
		case strings.Contains(m.Source, ".Task.") || strings.Contains(m.Source, ".Node."):
			return true
		case m.Type == mount.TypeCluster:
			return strings.HasPrefix(m.Source, "group:")
		}
		return hasCopyPerNode && volume.IsLocal(m)
	})
}
