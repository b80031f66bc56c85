package plan

import (
	"context"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/runtime/errkind"
)

// planPreview keeps a preview from taking names of other stacks.
func (p *planner) planPreview(context.Context) (err error) {
	p.view(func(tx store.ReadTx) {
		pre, ok := previewstate.Get(tx, p.Stack)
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
			err = errkind.Invalid("%.200s is no name of preview %s: deploy it with --preview", names[i], p.Stack)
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
