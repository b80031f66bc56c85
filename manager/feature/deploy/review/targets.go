package review

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	scaling "skein/manager/api/load"
	"skein/manager/api/project"
	"skein/manager/store"
)

// UnreachableTargets names the autoscale targets that no task can reach. It asks for no consent, so --strict accepts them.
func UnreachableTargets(c *Change, to Reader) {
	var sizes []swarm.Resources
	for _, name := range slices.Sorted(maps.Keys(c.Target.Services)) {
		spec := c.Target.Services[name].Spec
		if spec == nil || !scaling.Autoscaled(spec) {
			continue
		}

		if sizes == nil {
			sizes = nodeSizes(c.Cluster)
		}
		for _, text := range scaling.UnreachableTargets(spec, sizes) {
			to.NoticeAbout(project.Warns, name, text)
		}
	}
}

func nodeSizes(tx store.ReadTx) (sizes []swarm.Resources) {
	for _, n := range tx.Nodes() {
		var has struct{ Resources swarm.Resources }
		_ = json.Unmarshal(n.DescriptionJson, &has) // none before its first session
		sizes = append(sizes, has.Resources)
	}
	return sizes
}
