package dispatcher

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/manager/store/stopstate"
	"skein/manager/store/updatestate"
)

const splits store.Collection[route.Split] = route.SplitCollection

// routed is a service's routes as the mesh table has them. The zero value is a service without any.
type routed struct {
	json  []byte
	ports map[uint64][]uint32 // by revision: its tasks' port for each route
}

// sharedByRoutes is what the records of routes take from the cluster.
type sharedByRoutes struct {
	proxies []netip.Prefix
	drain   int64 // see drainTimeoutOf

	ordersCertificates bool
}

// refreshShared brings that up to date, and if it changed marks all services with routes.
func (s *spread) refreshShared(tx store.ReadTx, x *dirty) {
	labels := store.ClusterLabels(tx)
	proxies, _ := route.ParseProxies(labels[route.LabelProxies]) // control has checked them
	now := sharedByRoutes{proxies: proxies, drain: drainTimeoutOf(labels), ordersCertificates: routestate.OrdersCertificates(tx)}

	changed := !slices.Equal(now.proxies, s.shared.proxies) || now.drain != s.shared.drain || now.ordersCertificates != s.shared.ordersCertificates
	s.shared = now

	if changed {
		for id := range s.routes {
			x.mark(store.KindService, id)
		}
	}
}

// setRoutes brings a service's routes up to date; it reports whether the ports of its tasks changed.
func (s *spread) setRoutes(tx store.ReadTx, id string) (changed bool) {
	old, now := s.routes[id], routesOf(tx, tx.Service(id), &s.shared)
	if s.routes[id] = now; now.json == nil {
		delete(s.routes, id)
	}
	for revision, ports := range now.ports {
		changed = changed || old.ports[revision] != nil && !slices.Equal(ports, old.ports[revision])
	}
	return changed
}

// formerVersions maps each revision of another version than the service's spec to the first revision of its version. Revisions of the
// current version are left out, so that scaling adds nothing to the record.
func formerVersions(svc *store.Service) map[uint64]uint64 {
	versions := map[uint64]uint64{}
	var firsts []uint64
	for _, revision := range slices.Sorted(maps.Keys(svc.Revs)) {
		spec := svc.Revs[revision]
		if revision == svc.Revision || !lineage.ReplacesTasks(spec, svc.Spec) {
			continue
		}

		at := slices.IndexFunc(firsts, func(first uint64) bool { return !lineage.ReplacesTasks(svc.Revs[first], spec) })
		if at < 0 {
			at = len(firsts)
			firsts = append(firsts, revision)
		}
		versions[revision] = firsts[at]
	}
	return versions
}

func routesOf(tx store.ReadTx, svc *store.Service, shared *sharedByRoutes) (r routed) {
	if svc == nil {
		return r
	}
	record := route.Service{Routes: route.ForProxies(svc.Spec), Created: svc.Meta.GetCreated(), ClusterProxies: shared.proxies}
	if len(record.Routes) == 0 {
		return r
	}
	record.OrdersCertificates = shared.ordersCertificates
	record.BuffersByDefault = true
	record.InheritsMaintenance = true
	record.LearnsLimit = route.MayLearnLimit(svc.Spec.Labels) && tx.Cluster().GetFeatureLevel() >= route.LevelLearnedLimits
	record.Split = splitOf(tx, svc)
	if stopstate.IsStopped(tx, svc) {
		for i := range record.Routes {
			record.Routes[i].Maintenance = true
		}
	}
	if shared.drain == 0 && drainTimeoutOf(svc.Spec.Labels) == 0 {
		record.StreamGrace = route.DefaultStreamGrace
	}
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	record.Updating = state == swarm.UpdateStateUpdating || state == swarm.UpdateStatePaused
	record.FormerVersions = formerVersions(svc)
	r.json, _ = json.Marshal(record) // plain data
	r.ports = map[uint64][]uint32{}
	newestFirst := slices.Sorted(maps.Keys(svc.Revs))
	slices.Reverse(newestFirst)
	for revision, spec := range svc.Revs {
		// A task listens where the last spec with its template says: an update may change image and port together, or correct the port alone.
		last := slices.IndexFunc(newestFirst, func(n uint64) bool { return lineage.SameTemplate(svc.Revs[n].TaskTemplate, spec.TaskTemplate) })
		own := route.OfSpec(svc.Revs[newestFirst[last]])
		for _, current := range record.Routes {
			if i := slices.IndexFunc(own, current.Same); i >= 0 && own[i].Redirect == "" && current.Redirect == "" {
				current = own[i]
			}
			r.ports[revision] = append(r.ports[revision], uint32(current.Port))
		}
	}
	return r
}

// splitOf returns how a canary, or else a recall, divides the requests of a service; nil if neither does.
func splitOf(tx store.ReadTx, svc *store.Service) *route.Split {
	var canary store.Document[route.Split]
	err := store.Try(func() { canary = splits.Get(tx, svc.Id) })
	if canary.Version != 0 {
		return &canary.Value
	}

	rules := updatestate.Read(tx, svc.Id)
	if err := cmp.Or(err, rules.Undecodable); err != nil {
		slog.Error("requests go to all ready tasks of a service", "service", svc.Name, "err", err)
		return nil
	}
	return rules.Recall
}
