package dispatcher

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
	"skein/manager/store"
)

const splits store.Collection[route.Split] = route.SplitCollection

// routed is a service's routes as the mesh table has them. The zero value is a service without any.
type routed struct {
	json  []byte
	ports map[uint64][]uint32 // by revision: its tasks' port for each route
}

// setRoutes brings a service's routes up to date; it reports whether the ports of its tasks changed.
func (s *spread) setRoutes(tx store.ReadTx, id string) (changed bool) {
	old, now := s.routes[id], routesOf(tx, tx.Service(id))
	if s.routes[id] = now; now.json == nil {
		delete(s.routes, id)
	}
	for revision, ports := range now.ports {
		changed = changed || old.ports[revision] != nil && !slices.Equal(ports, old.ports[revision])
	}
	return changed
}

func routesOf(tx store.ReadTx, svc *store.Service) (r routed) {
	if svc == nil {
		return r
	}
	record := route.Service{Routes: route.OfSpec(svc.Spec), Created: svc.Meta.GetCreated()}
	if len(record.Routes) == 0 {
		return r
	}
	if split := splits.Get(tx, svc.Id); split.Version != 0 {
		record.Split = &split.Value
	}
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	record.Updating = state == swarm.UpdateStateUpdating || state == swarm.UpdateStatePaused
	r.json, _ = json.Marshal(record) // plain data
	r.ports = map[uint64][]uint32{}
	newestFirst := slices.Sorted(maps.Keys(svc.Revs))
	slices.Reverse(newestFirst)
	for revision, spec := range svc.Revs {
		// A task listens where the last spec with its template says: an update may change image and port together, or correct the port alone.
		last := slices.IndexFunc(newestFirst, func(n uint64) bool { return reflect.DeepEqual(svc.Revs[n].TaskTemplate, spec.TaskTemplate) })
		own := route.OfSpec(svc.Revs[newestFirst[last]])
		for _, current := range record.Routes {
			if i := slices.IndexFunc(own, current.Same); i >= 0 {
				current = own[i]
			}
			r.ports[revision] = append(r.ports[revision], uint32(current.Port))
		}
	}
	return r
}
