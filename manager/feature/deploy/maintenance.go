package deploy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/store"
)

// keepMaintenance carries a maintenance that a command has set over to the spec of a deploy that does not name the option. If that
// changes the labels, it returns them as they were asked for: later deploys tell by them what came from a file.
func (p *planner) keepMaintenance(spec *swarm.ServiceSpec, have *store.Service) (asked map[string]string) {
	if have == nil || p.single {
		return nil
	}
	labels, live, wanted := maps.Clone(spec.Labels), route.Number(have.Spec.Labels), route.Number(spec.Labels)
	routes := route.Of(live)
	all := !slices.ContainsFunc(routes, func(r route.Route) bool { return !r.Maintenance })
	for _, r := range routes {
		if !r.Maintenance {
			continue
		}
		from, to := live.Find(r), wanted.Find(r)
		if to < 0 || wanted.LabelOf(to, "maintenance") != "" || p.fileSetMaintenance(spec.Name, r) {
			continue
		}
		for _, option := range []string{"maintenance", "maintenance-page"} {
			switch key := live.LabelOf(from, option); {
			case key == "" || wanted.LabelOf(to, option) != "":
			case all && key != route.Key(from, option): // the label of all routes
				labels[key] = live[key]
			default:
				labels = route.Number(labels)
				labels[route.Key(to, option)] = live[key]
			}
		}
		p.warn(fmt.Sprintf("route %s stays in maintenance: end it with \"skein service update --route %s,maintenance=off %s\"", r, r, spec.Name))
	}
	if maps.Equal(labels, spec.Labels) {
		return nil
	}
	asked, spec.Labels = spec.Labels, labels
	return asked
}

// asked returns the labels of a service as its project had them.
func (s service) asked() map[string]string {
	if s.AskedLabels != nil || s.Spec == nil {
		return s.AskedLabels
	}
	return s.Spec.Labels
}

// fileSetMaintenance reports whether the last good deploy of a service, or one since, asked for the maintenance of a route.
func (p *planner) fileSetMaintenance(name string, r route.Route) (set bool) {
	p.view(func(tx store.ReadTx) {
		for _, rec := range history(tx, p.stack) {
			if rec.Source == project.FromCluster || rec.step(name) == nil {
				continue
			}
			routes := route.Of(revisions.Get(tx, rec.ID).Value.Services[name].asked())
			set = slices.ContainsFunc(routes, func(o route.Route) bool { return o.Same(r) && o.Maintenance })
			if set || rec.State == project.Succeeded {
				return
			}
		}
	})
	return set
}
