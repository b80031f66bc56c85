package deploy

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	scaling "skein/manager/api/load"
	"skein/manager/api/project"
	"skein/manager/store"
)

// warnOfTargets names the autoscale targets that no task can reach. It asks for no consent, so --strict accepts them.
func (p *planner) warnOfTargets(context.Context) error {
	var sizes []swarm.Resources
	for _, name := range slices.Sorted(maps.Keys(p.target.Services)) {
		spec := p.target.Services[name].Spec
		if spec == nil || !scaling.Autoscaled(spec) {
			continue
		}

		if sizes == nil {
			p.view(func(tx store.ReadTx) { sizes = nodeSizes(tx) })
		}
		for _, text := range scaling.UnreachableTargets(spec, sizes) {
			p.noticeAbout(project.Warns, name, text)
		}
	}
	return nil
}

func nodeSizes(tx store.ReadTx) (sizes []swarm.Resources) {
	for _, n := range tx.Nodes() {
		var has struct{ Resources swarm.Resources }
		_ = json.Unmarshal(n.DescriptionJson, &has) // none before its first session
		sizes = append(sizes, has.Resources)
	}
	return sizes
}
