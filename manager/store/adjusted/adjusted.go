// Package adjusted tells the replicas and resources that are in force for a service. The autoscaler stores them beside the spec, so they
// make no revision, and no deploy or rollback resets them.
package adjusted

import (
	"reflect"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/store"
)

// The collections, by the id of the service.
const (
	Scales  store.Collection[Scale]  = "autoscale.replicas"
	Resizes store.Collection[Resize] = "autoscale.sizes"
	// Sleepers has the revision at which a service of a preview went to sleep. Any other is awake.
	Sleepers store.Collection[uint64] = "asleep"
)

// Scale is the autoscaler's last choice of replicas.
type Scale struct {
	Replicas int
	Revision uint64 // of the service at that time
	Time     time.Time
}

// Resize replaces the size of the revisions whose spec states From. A size that a person changes therefore takes effect.
type Resize struct {
	From, To load.Size
}

// Replicas returns how many tasks a replicated service is to have.
func Replicas(tx store.ReadTx, svc *store.Service) int {
	if Asleep(tx, svc) {
		return 0
	}
	return ReplicasOf(tx, svc.Id, svc.Spec)
}

// Asleep reports whether a service has no tasks until its preview is asked for.
func Asleep(tx store.ReadTx, svc *store.Service) bool {
	doc := Sleepers.Get(tx, svc.Id)
	return doc.Version != 0 && doc.Value == svc.Revision
}

// ReplicasOf returns how many tasks a replicated service would have with a spec. The service need not exist.
func ReplicasOf(tx store.ReadTx, serviceID string, spec *swarm.ServiceSpec) int {
	n := 1
	if r := spec.Mode.Replicated; r != nil && r.Replicas != nil {
		n = int(min(*r.Replicas, 1<<31-1))
	}
	if !load.Autoscaled(spec) {
		return n
	}
	if doc, svc := Scales.Get(tx, serviceID), tx.Service(serviceID); doc.Version != 0 && svc != nil {
		n = doc.Value.Replicas
		if doc.Value.Revision != svc.Revision || spec != svc.Spec {
			n = max(n, 1) // a revision that cannot start must fail its deploy, not the next request
		}
	}
	least, most := load.Bounds(spec)
	return max(least, min(n, most))
}

// Mode is a service's mode as clients see it. They wait for as many tasks as it names.
func Mode(tx store.ReadTx, svc *store.Service) swarm.ServiceMode {
	if !load.Autoscaled(svc.Spec) {
		return svc.Spec.Mode
	}
	return swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(Replicas(tx, svc)))}}
}

// Warnings tells a client that the replicas in the spec that it sends have no effect.
func Warnings(tx store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec) []string {
	if !load.Autoscaled(spec) || !load.Autoscaled(svc.Spec) {
		return nil
	}
	if spec.Labels[api.StackLabel] != "" && reflect.DeepEqual(spec.Mode, svc.Spec.Mode) {
		return nil // every deploy of the file sends them
	}
	if asked := spec.Mode.Replicated.Replicas; asked != nil && *asked != uint64(Replicas(tx, svc)) {
		return []string{load.IgnoredReplicasWarning(svc.Name, *asked)}
	}
	return nil
}

// Size returns the limits and reservations of the service's tasks that have a spec.
func Size(tx store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec) load.Size {
	size := load.SizeOf(spec)
	if doc := Resizes.Get(tx, svc.Id); doc.Version != 0 && doc.Value.From == size {
		return doc.Value.To
	}
	return size
}
