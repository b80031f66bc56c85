package orchestrator

import (
	"skein/manager/api"
	"skein/manager/store"
)

// endAll is the pass of a service whose stack is stopped. The slots stay, so that a start finds their numbers, volumes and logs.
func (p *pass) endAll() {
	for _, s := range p.slots {
		for _, t := range s.tasks {
			// One that has ended by itself is left for its restart policy, after the start.
			if t.Desired <= api.TaskRunning && !t.State.Terminal() {
				p.shutdown(s, t)
			}
		}
		p.out.cut()
	}
}

// stack has all services of a stack looked at.
func (g *gathering) stack(view store.ReadTx, name string) {
	for _, svc := range view.Services() {
		if svc.Spec.Labels[api.StackLabel] == name {
			g.of(svc.Id).whole = true
		}
	}
}
