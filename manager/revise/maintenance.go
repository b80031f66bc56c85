package revise

import (
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/store/appvars"
)

// keepMaintenanceAfterFailure keeps a site closed that somebody has closed while its update was failing. A person's rollback of one
// service can undo that command, like any other update.
func keepMaintenanceAfterFailure(r *revision, d *draft) {
	if r.Automatic {
		keepMaintenance(r, d)
	}
}

// maintenanceCameWithVersion reports whether the maintenance of a route was begun by a file or with a new image, and not by itself.
func (r *revision) maintenanceCameWithVersion(d *draft, closed route.Route) (came bool) {
	if r.Deploys != nil {
		return r.Deploys.SetMaintenance(d.Spec.Name, closed)
	}
	var began *api.Revision
	r.tx.Revisions(d.have.Id, func(written *api.Revision) bool {
		spec := decode(written.SpecJson)
		if slices.ContainsFunc(route.Of(spec.Labels), func(o route.Route) bool { return o.Same(closed) && o.Maintenance }) {
			began = written
			return true
		}
		sameImage := slices.Equal(api.ImagesOf(spec), api.ImagesOf(decode(began.GetSpecJson())))
		came = !sameImage || strings.HasPrefix(began.GetNote(), appvars.DeployNote)
		return false
	})
	return came
}

// keepMaintenance carries a maintenance that a command has set over to the spec of a deploy that does not name the option.
func keepMaintenance(r *revision, d *draft) {
	if d.have == nil {
		return
	}
	spec := d.Spec
	labels, live, wanted := maps.Clone(spec.Labels), route.Number(d.have.Spec.Labels), route.Number(spec.Labels)
	routes := route.Of(live)
	all := !slices.ContainsFunc(routes, func(current route.Route) bool { return !current.Maintenance })
	for _, current := range routes {
		if !current.Maintenance {
			continue
		}
		from, to := live.Find(current), wanted.Find(current)
		if to < 0 || wanted.LabelOf(to, "maintenance") != "" || r.maintenanceCameWithVersion(d, current) {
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
		r.say(project.Warns, "route %s stays in maintenance: end it with \"skein service update --route %s,maintenance=off %s\"", current, current, spec.Name)
	}
	if !maps.Equal(labels, spec.Labels) {
		d.askedLabels = spec.Labels
		spec.Labels = labels
	}
}
