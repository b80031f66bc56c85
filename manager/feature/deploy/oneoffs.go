package deploy

import (
	"context"

	"skein/manager/api/oneoff"
	"skein/manager/api/project"
	"skein/manager/store"
)

// noteOneOffs names the one-off commands that run: old code may meet a migration, and no deploy clears a forgotten console.
// It leaves out their arguments, which may hold a password.
func (p *planner) noteOneOffs(context.Context) error {
	if p.intent.EditsRunningSpecs() {
		return nil
	}

	p.view(func(tx store.ReadTx) {
		for _, svc := range servicesAndOneOffs(tx, p.stack) {
			if oneoff.Is(svc.Spec) && LiveTasks(tx, svc) > 0 {
				p.event(project.Informs, `a one-off command keeps running with the version that it started with; "skein service rm %s" ends it`, svc.Name)
			}
		}
	})
	return nil
}
