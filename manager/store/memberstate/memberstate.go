// Package memberstate reads which slots belong to a member set, and on which nodes they are. Nothing is stored for a set: it follows from
// the labels of services and from their tasks.
package memberstate

import (
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/store"
)

// Key names a set.
type Key struct{ Stack, Name string }

// SetOf returns the set of a service, which may be nil. The key has no name if there is none.
func SetOf(svc *store.Service) Key {
	if svc == nil || svc.Spec.Mode.Replicated == nil {
		return Key{}
	}
	key := Key{Stack: svc.Spec.Labels[api.StackLabel], Name: svc.Spec.Labels[memberset.Label]}
	if key.Name != "" || svc.GetUpdateStatus().GetState() != string(swarm.UpdateStateRollbackStarted) {
		return key
	}
	// The rollback of the deploy that declared a set takes the label away. Its members must still go back one at a time.
	for _, revision := range slices.Sorted(maps.Keys(svc.Revs)) {
		if revision < svc.Revision {
			key.Name = svc.Revs[revision].Labels[memberset.Label]
		}
	}
	return key
}

// IsMember reports whether the replicas of a service belong to a set.
func IsMember(svc *store.Service) bool { return SetOf(svc).Name != "" }

// Services returns the services of each set, sorted by name.
func Services(view store.ReadTx) map[Key][]*store.Service {
	sets := map[Key][]*store.Service{}
	for _, svc := range view.Services() {
		if key := SetOf(svc); key.Name != "" {
			sets[key] = append(sets[key], svc)
		}
	}
	for _, services := range sets {
		slices.SortFunc(services, func(a, b *store.Service) int { return strings.Compare(a.Name, b.Name) })
	}
	return sets
}

// Slots returns the tasks of each slot that a replicated service still has, the oldest first.
func Slots(view store.ReadTx, serviceID string) (slots [][]*store.Task) {
	for _, t := range view.TasksByService(serviceID) {
		switch last := len(slots) - 1; {
		case t.Desired >= api.TaskRemove:
		case last >= 0 && slots[last][0].Slot == t.Slot:
			slots[last] = append(slots[last], t)
		default:
			slots = append(slots, []*store.Task{t})
		}
	}
	return slots
}

// NodeOf returns the id of the node on which a slot with these tasks is, or was last. It is empty if none of them had a node.
func NodeOf(tasks []*store.Task) (nodeID string) {
	var latest int64
	for _, t := range tasks {
		if t.Live() && t.Desired <= api.TaskRunning {
			return t.NodeID
		}
		if t.NodeID != "" && t.Desired < api.TaskRemove && t.Updated >= latest {
			nodeID = t.NodeID
			latest = t.Updated
		}
	}
	return nodeID
}

// HasMemberOn reports whether the set of a service has a member on a node.
func HasMemberOn(view store.ReadTx, svc *store.Service, nodeID string) bool {
	return IsMember(svc) && slices.ContainsFunc(view.TasksByNode(nodeID), func(t *store.Task) bool {
		return t.Desired <= api.TaskRunning && SetOf(view.Service(t.ServiceID)) == SetOf(svc)
	})
}
