package requests

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/requestspb"
	"skein/manager/lineage"
	"skein/manager/store"
)

// This file turns the nodes' sums for each revision into sums for each version. Scaling or a new label makes a revision too, and its
// tasks run the same as those before it.

// specsFunc returns those of some revisions of a service that are still known. It gets them in ascending order.
type specsFunc func(serviceID string, revisions []uint64) map[uint64]*swarm.ServiceSpec

// specsInHistory also finds the revisions that no task has any more.
func specsInHistory(st *store.Store) specsFunc {
	return func(serviceID string, revisions []uint64) map[uint64]*swarm.ServiceSpec {
		specs := map[uint64]*swarm.ServiceSpec{}
		st.View(func(tx store.ReadTx) {
			tx.Revisions(serviceID, func(r *api.Revision) bool {
				if slices.Contains(revisions, r.Number) {
					specs[r.Number] = lineage.DecodeSpec(r.SpecJson)
				}
				return r.Number > revisions[0]
			})
		})
		return specs
	}
}

// byVersion leaves a revision only on the groups of services that have had several versions.
func byVersion(groups requestspb.Groups, specsOf specsFunc) requestspb.Groups {
	revisions := map[string][]uint64{}
	for _, g := range groups {
		if g.Revision != 0 {
			revisions[g.ServiceId] = append(revisions[g.ServiceId], g.Revision)
		}
	}
	if len(revisions) == 0 {
		return groups
	}

	versions := map[string]map[uint64]uint64{}
	for serviceID, seen := range revisions {
		slices.Sort(seen)
		seen = slices.Compact(seen)
		if len(seen) > 1 {
			versions[serviceID] = versionsOf(seen, specsOf(serviceID, seen))
		}
	}

	merged := requestspb.Groups{}
	for _, g := range groups {
		g.Revision = versions[g.ServiceId][g.Revision]
		if g.Revision == 0 {
			g.ServiceId = ""
		}
		merged.Add(g.Key, g)
	}
	return merged
}

// versionsOf maps each revision to the first one that runs the same. It returns nil if all run the same.
func versionsOf(ascending []uint64, specs map[uint64]*swarm.ServiceSpec) map[uint64]uint64 {
	versions := map[uint64]uint64{}
	var firsts []uint64
	for _, revision := range ascending {
		spec := specs[revision]
		if spec == nil {
			continue
		}

		at := slices.IndexFunc(firsts, func(first uint64) bool { return !lineage.ReplacesTasks(specs[first], spec) })
		if at < 0 {
			at = len(firsts)
			firsts = append(firsts, revision)
		}
		versions[revision] = firsts[at]
	}

	if len(firsts) < 2 {
		return nil
	}
	return versions
}
