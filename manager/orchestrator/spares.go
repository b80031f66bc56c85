package orchestrator

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/volumes"
)

// Spares says which tasks of a service the kernel should kill first when their node runs out of memory. The zero value has none.
type Spares struct {
	// Exist is set if all tasks but Kept are spare.
	Exist bool
	// Kept is the id of the task that keeps the service up. It is empty while an update runs each replica twice.
	Kept string
}

// Has reports whether a task of the service is spare.
func (s Spares) Has(taskID string) bool { return s.Exist && taskID != s.Kept }

// SparesOf keeps the first replica that runs, or else the first that is starting. The service may be nil.
func SparesOf(tx store.ReadTx, svc *store.Service) (spares Spares) {
	if svc == nil || svc.Job() || svc.Spec.Mode.Global != nil {
		return Spares{}
	}
	if memberstate.IsMember(svc) || replicasOwnVolumes(svc.Spec) {
		return Spares{}
	}

	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		runs := t.State() == api.TaskRunning
		isCandidate := t.Live() && t.Desired() == api.TaskRunning && (runs || spares.Kept == "")
		if !isCandidate || tx.Node(t.NodeID()).GetStatus().GetState() == string(swarm.NodeStateDown) {
			return true
		}

		spares.Exist = true
		// Nobody knows yet which version of the two is good. With equal scores the kernel takes the larger, and not the database.
		if runsTwiceOnNode(tx, t) {
			return true
		}
		spares.Kept = t.ID()
		return !runs
	})
	return spares
}

// runsTwiceOnNode reports whether a task shares its node with the other task of a start-first update of its slot.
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
