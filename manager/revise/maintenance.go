package revise

import (
	"maps"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/route"
)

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
		if to < 0 || wanted.LabelOf(to, "maintenance") != "" || r.Deploys.SetMaintenance(spec.Name, current) {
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
