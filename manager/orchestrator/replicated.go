package orchestrator

import "skein/manager/store/adjusted"

func (v *serviceView) replicas() int { return adjusted.Replicas(v.view, v.stored) }

// fill creates tasks for slots that have none: the lowest free numbers of a replicated service, the nodes of a global one.
func (p *pass) fill() {
	if p.svc.Spec.Mode.Global == nil {
		p.fillNumbers()
		return
	}
	for _, s := range p.slots {
		if s.state != slotUnused && !s.state.isEmpty() {
			continue
		}
		if p.full() {
			return
		}
		p.create(s, p.delayedUntil(s), p.inherit(p.replaced(s)))
		p.out.cut()
	}
}

func (p *pass) fillNumbers() {
	for _, s := range p.slots {
		// A task that was told to end, without a successor: a leader of before may have left it so.
		if !s.state.isEmpty() {
			continue
		}
		if p.full() {
			return
		}
		p.create(s, 0, p.inherit(p.replaced(s)))
		p.out.cut()
	}
	for number := uint64(0); p.sum.filled.count < p.replicas(); {
		if p.full() {
			return
		}
		number = p.sum.filled.free(number)
		p.create(p.at(place{service: p.svc.Id, slot: number}), 0, nil)
		p.out.cut()
	}
}
