package protection

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"

	"skein/manager/api/route"
)

// This file keeps passwords and allowlists. They are stored as labels of a service, but they belong to an address: while any service of
// the stack answers there, only a file that says "off" opens it.

// DeployGates is Deploy for the gates of routes alone.
func DeployGates(c Change) Decision {
	var d Decision
	d.keepGates(c, false)
	return d
}

// RollBackGates is RollBack for the gates of routes alone.
func RollBackGates(c Change) Decision {
	var d Decision
	d.keepGates(c, true)
	return d
}

// gateKeeper adds gates to the routes that a change would leave.
type gateKeeper struct {
	*Decision
	rollback      bool
	before, after Routes
	labels        map[string]route.Numbered // of the services that may be written
	kept          map[keptGate]bool
}

type keptGate struct {
	Address
	gate string
}

func (d *Decision) keepGates(c Change, rollback bool) {
	before := RoutesOf(c.Before...).With(c.FormerRoutes)
	if !before.Gated() {
		return
	}
	k := gateKeeper{Decision: d, rollback: rollback, before: before, labels: map[string]route.Numbered{}, kept: map[keptGate]bool{}}
	k.after = append(RoutesOf(c.After...), RoutesOf(c.Untouched...)...)
	d.routeLabels = map[string]map[string]string{}
	for _, spec := range c.After {
		k.labels[spec.Name] = route.Number(RouteLabels(spec))
		d.routeLabels[spec.Name] = RouteLabels(spec)
	}
	k.followRenamedHosts()
	for _, address := range slices.Concat(k.before, k.after).addresses() {
		for _, gate := range slices.Sorted(maps.Keys(gateNouns)) {
			k.decide(address, gate)
		}
	}
	// A service whose routes come out as they are keeps its spelling of them, so that an unchanged file changes nothing.
	for _, spec := range c.Before {
		if len(k.kept) > 0 && sameRoutes(d.routeLabels[spec.Name], spec.Labels) {
			d.routeLabels[spec.Name] = RouteLabels(spec)
		}
	}
}

// followRenamedHosts gives the new hosts of a service the gates of the hosts that it gives up, since they lead to the same pages.
func (k *gateKeeper) followRenamedHosts() {
	givenUp := k.before.where(func(r *Route) bool { return !k.after.hasHost(r.Host) })
	fresh := k.after.where(func(r *Route) bool { return k.before.serving(r.Address) == nil && !k.before.hasHost(r.Host) })
	for _, was := range givenUp {
		for _, is := range fresh {
			expressible := is.Host != route.AnyHost || was.Path == "/"
			if is.Service == was.Service && expressible {
				renamed := *was
				renamed.Host = is.Host
				k.before = append(k.before, &renamed)
			}
		}
	}
}

// decide looks at one gate of one address. All broader addresses have been decided.
func (k *gateKeeper) decide(at Address, gate string) {
	was, is := k.before.deciding(at, gate), k.after.deciding(at, gate)
	if was == nil || k.after.serving(at) == nil || is != nil && is.Options[gate] == was.Options[gate] {
		return
	}
	inheritsKept := is != nil && k.kept[keptGate{is.Address, gate}]
	// A setting for a broader address says nothing about this one: a password for the whole site does not replace that of /admin.
	named := is != nil && !inheritsKept && broadestFirst(was.Address, is.Address) <= 0
	switch {
	case !was.closedBy(gate):
		// A kept password must not lock out the webhooks that were exempt from it.
		if inheritsKept {
			k.restore(at, gate, was)
		}
	case named && !k.rollback:
		if !is.closedBy(gate) && is.Address == at {
			k.Opened = append(k.Opened, fmt.Sprintf(`route %s loses its %s, since the file says "%s: off"`, at, gateNouns[gate], gate))
		}
	case named && is.closedBy(gate) && is.Address != was.Address:
		// The rollback brings back a gate of its own for a part of the site.
	case !k.restore(at, gate, was):
		k.Opened = append(k.Opened, fmt.Sprintf("route %s loses the %s that it had from service %s: set one on service %s",
			at, gateNouns[gate], was.Service, k.after.serving(at).Service))
	case k.rollback:
		k.Kept = append(k.Kept, fmt.Sprintf("route %s keeps its current %s: a rollback never removes or replaces one", at, gateNouns[gate]))
	default:
		k.Kept = append(k.Kept, fmt.Sprintf(`route %s keeps its %s, although the file has none: add it to the file, or remove it with "%s: off" on that route`,
			at, gateNouns[gate], gate))
	}
}

// restore gives an address the value that a gate had in a former route. It reports false if no service that may be written can hold it.
func (k *gateKeeper) restore(at Address, gate string, was *Route) bool {
	server := k.after.serving(at)
	var holder *Route
	switch {
	case k.labels[server.Service] != nil && server.Address == at:
		holder = server
	case k.labels[server.Service] != nil:
		k.spareWildcardRoutes(at)
		holder = k.add(k.branchOff(server, at))
	case k.labels[was.Service] != nil:
		// The service that answers cannot be written, so the one that has guarded it keeps its route.
		holder = k.add(*was)
	default:
		return false
	}
	holder.Options[gate] = was.Options[gate]
	labels := k.labels[holder.Service]
	labels[route.Key(labels.Find(holder.route()), gate)] = was.Options[gate]
	k.routeLabels[holder.Service] = labels
	k.kept[keptGate{holder.Address, gate}] = true
	return true
}

// spareWildcardRoutes comes before a route is added for one host. Proxies try that first, so it would take the requests that longer
// routes of the wildcard get so far.
func (k *gateKeeper) spareWildcardRoutes(at Address) {
	var branches []Route
	for _, r := range k.after {
		below := Address{at.Host, r.Path}
		servesBelow := r.Host != at.Host && below != at && at.covers(below) && k.after.serving(below) == r
		if servesBelow && k.labels[r.Service] != nil {
			branches = append(branches, k.branchOff(r, below))
		}
	}
	for _, branch := range branches {
		k.add(branch)
		k.routeLabels[branch.Service] = k.labels[branch.Service]
	}
}

// branchOff returns a route for a part of what another route serves. If the service has had one there, that keeps its options.
func (k *gateKeeper) branchOff(server *Route, at Address) Route {
	branch := Route{Address: at, Service: server.Service, Port: server.Port, Options: maps.Clone(server.Options)}
	for _, was := range k.before.At(at) {
		if was.Service != server.Service {
			// Otherwise browsers would be asked for the password over plain HTTP.
			if was.Options["https"] == route.HTTPSAlways {
				branch.Options["https"] = route.HTTPSAlways
			}
			continue
		}
		branch.Options = was.Options
		// A port of its own stays. One that it has shared with the route above follows that route.
		parent := k.before.serving(Address{at.Host, path.Dir(at.Path)})
		if parent != nil && parent.Service == was.Service && parent.Port != was.Port {
			branch.Port = was.Port
		}
		break
	}
	return branch
}

// add gives a service a route without gates of its own, unless it has one for that address.
func (k *gateKeeper) add(r Route) *Route {
	for _, existing := range k.after.At(r.Address) {
		if existing.Service == r.Service {
			return existing
		}
	}
	labels := k.labels[r.Service]
	r.Options = maps.Clone(r.Options)
	for _, option := range []string{"port", "password", "allow"} {
		delete(r.Options, option)
	}
	if r.Host != route.AnyHost {
		delete(r.Options, "ask")
	}
	r.Options["host"] = r.Host
	r.Options["path"] = r.Path
	if r.Port != 0 {
		r.Options["port"] = strconv.Itoa(int(r.Port))
	}
	number := labels.Free()
	for option, value := range r.Options {
		labels[route.Key(number, option)] = value
	}
	// A label for all routes of the service would give the new one other gates than its address has so far.
	for gate := range gateNouns {
		if inForce := k.after.deciding(r.Address, gate); inForce != nil && labels.LabelOf(number, gate) != "" {
			labels[route.Key(number, gate)] = inForce.Options[gate]
		}
	}
	k.after = append(k.after, &r)
	return &r
}
