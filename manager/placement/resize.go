package placement

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/scheduler"
)

// Reserved is what a task of a service with that spec holds of its node, which may follow what its tasks use. If that cannot be read it is
// nothing, so that no task ends for a guess; the service's own tasks wait with the error.
func Reserved(view store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec) scheduler.Resources {
	held, _ := reserved(view, svc, spec)
	return held
}

func reserved(view store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec) (held scheduler.Resources, _ error) {
	err := store.Try(func() {
		size := adjusted.Size(view, svc, spec)
		held = scheduler.Resources{NanoCPUs: size.CPU.Reservation, MemoryBytes: size.Memory.Reservation}
	})
	return held, err
}

// resize lets the tasks of a service hold its new reservations.
func (p *Placement) resize(view store.ReadTx, id string) {
	svc := view.Service(id)
	if svc == nil {
		return
	}
	for number := range svc.Revs {
		delete(p.reqs, revision{id, number})
	}
	for _, t := range view.TasksByService(id) {
		if h, holds := p.held[t.ID]; holds {
			h.Req = p.requirements(view, t).Requirements
			p.setHolding(t.ID, h)
		}
	}
	p.changed = true
}
