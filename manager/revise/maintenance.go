package revise

import (
	"fmt"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/store/revisionnote"
	"skein/runtime/shellquote"
)

// keepSwitchedMaintenance leaves a site closed or open that somebody has closed or opened with a command.
func keepSwitchedMaintenance(r *revision, d *draft) {
	if d.have == nil {
		return
	}
	keepMaintenance(r, d)
	live := route.Of(d.have.Spec.Labels)
	wasOpened := func(current route.Route) bool {
		return hasMaintenance(d.Spec, current, true) && r.switchedByCommand(d, current)
	}
	allOpen := !slices.ContainsFunc(live, func(current route.Route) bool { return current.Maintenance })
	if allOpen && slices.ContainsFunc(live, wasOpened) {
		maps.DeleteFunc(d.Spec.Labels, route.BeginsMaintenance) // An "off" stays, since it exempts its path.
	}
}

func hasMaintenance(spec *swarm.ServiceSpec, wanted route.Route, on bool) bool {
	return slices.ContainsFunc(route.Of(spec.Labels), func(o route.Route) bool { return o.Same(wanted) && o.Maintenance == on })
}

func (r *revision) maintenanceCameWithVersion(d *draft, closed route.Route) bool {
	if r.Stage == AtOnce {
		return !r.switchedByCommand(d, closed)
	}
	return r.Deploys.SetMaintenance(d.Spec.Name, closed)
}

// switchedByCommand reports whether the maintenance of a route was last begun or ended by itself, not by a deploy or with a new image.
func (r *revision) switchedByCommand(d *draft, current route.Route) (byCommand bool) {
	var switched *api.Revision
	r.tx.Revisions(d.have.Id, func(written *api.Revision) bool {
		spec := decode(written.SpecJson)
		if hasMaintenance(spec, current, current.Maintenance) {
			switched = written
			return true
		}
		sameImage := slices.Equal(api.ImagesOf(spec), api.ImagesOf(decode(switched.GetSpecJson())))
		byCommand = sameImage && revisionnote.CauseOf(switched).Kind != revisionnote.Deploy
		return false
	})
	return byCommand
}

// keepMaintenance carries a maintenance that a command has set over to an earlier version, or to a file that does not name the option.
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
		if to < 0 || r.maintenanceCameWithVersion(d, current) {
			continue
		}
		if wanted.LabelOf(to, "maintenance") != "" {
			if r.Intent == FromFile || hasMaintenance(spec, current, true) {
				continue
			}
			// The "off" of an earlier version was said before this maintenance began.
			labels = route.Number(labels)
			labels[route.Key(to, "maintenance")] = live[live.LabelOf(from, "maintenance")]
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
		r.say(project.Warns, "route %s stays in maintenance: end it with \"skein service update --route %s %s\"", current, shellquote.Word(fmt.Sprintf("%s,maintenance=off", current)), spec.Name)
	}
	if !maps.Equal(labels, spec.Labels) {
		d.askedLabels = spec.Labels
		spec.Labels = labels
	}
}
