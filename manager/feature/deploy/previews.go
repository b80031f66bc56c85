package deploy

import (
	"context"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/previewstate"
	"skein/manager/store/stopstate"
	"skein/runtime/errkind"
)

// planPreview keeps a preview from taking names of other stacks.
func (p *planner) planPreview(context.Context) (err error) {
	p.view(func(tx store.ReadTx) {
		pre, ok := previewstate.Get(tx, p.stack)
		if !ok {
			return
		}
		var names []string
		for _, n := range p.Networks {
			names = append(names, n.Name)
		}
		for _, d := range slices.Concat(p.Secrets, p.Configs) {
			names = append(names, d.Name)
		}
		if i := slices.IndexFunc(names, func(name string) bool { return !pre.Owns(name) }); i >= 0 {
			err = errkind.Invalid("%.200s is no name of preview %s: deploy it with --preview", names[i], p.stack)
		}
	})
	return err
}

const (
	// previewOOMScore has the kernel kill a preview's processes first when a node runs out of memory. Most tasks reserve none, so
	// preemption alone would not protect production.
	previewOOMScore = 1000
	// maxPreviewGrace bounds how long production waits for the room of a preempted task.
	maxPreviewGrace = 30 * time.Second
)

// yieldToProduction changes the spec of a preview's service. One that an earlier release deployed stays as it is until its image changes,
// so that an unchanged file restarts nothing.
func yieldToProduction(tx store.ReadTx, spec *swarm.ServiceSpec, have *store.Service) {
	if !previewstate.Includes(tx, spec) {
		return
	}
	c := spec.TaskTemplate.ContainerSpec
	if have != nil {
		if old := have.Spec.TaskTemplate.ContainerSpec; old.OomScoreAdj != previewOOMScore && old.Image == c.Image {
			return
		}
	}
	c.OomScoreAdj = previewOOMScore
	if c.StopGracePeriod != nil {
		c.StopGracePeriod = new(min(*c.StopGracePeriod, maxPreviewGrace))
	}
}

// ExpectNone refuses its transaction if a deploy of the stack has begun since.
func ExpectNone(tx store.ReadTx, name string) *api.Change {
	return ledger.Stacks.Expect(name, ledger.Stacks.Get(tx, name).Version)
}

// Locked returns an error for a stack that is.
func Locked(tx store.ReadTx, name string) error { return admit(tx, name, true) }

// Waiting returns the services of a stack that depend on one which sleeps, is held, or is still starting.
func Waiting(tx store.ReadTx, name string) map[string]bool {
	waiting := map[string]bool{}
	for waiter, s := range ledger.Revisions.Get(tx, project.ID(name, ledger.Stacks.Get(tx, name).Value.Latest())).Value.Services {
		for other := range s.DependsOn {
			switch svc := tx.ServiceByName(other); {
			case svc == nil:
			case stopstate.IsHeld(tx, svc): // Also a hook, which passes on the wait for its database.
				waiting[waiter] = true
			case !svc.Job():
				status := servicestatus.Read(tx, svc, time.Time{}, time.Now())
				waiting[waiter] = waiting[waiter] || adjusted.Asleep(tx, svc) || status.Ready < status.Wanted && status.Failure == nil
			}
		}
	}
	return waiting
}
