package protection

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
)

// This file reads the routes of a stack for gates.go. A gate is a route's password or its allowlist.

const gateOff = "off"

// gateNouns names the options that are gates.
var gateNouns = map[string]string{"password": "password", "allow": "allowlist"}

// Address is the requests for a host, at and below a path.
type Address struct{ Host, Path string }

func (a Address) route() route.Route { return route.Route{Host: a.Host, Path: a.Path} }

func (a Address) String() string { return a.route().String() }

// covers reports whether all requests of another address are among those of a.
func (a Address) covers(other Address) bool {
	hostMatches := a.Host == other.Host || a.Host == route.Wildcard(other.Host)
	return hostMatches && a.route().Covers(other.Path)
}

// Overlaps reports whether one of two addresses covers the other.
func (a Address) Overlaps(other Address) bool { return a.covers(other) || other.covers(a) }

// broadestFirst puts an address before all that it covers.
func broadestFirst(a, b Address) int {
	stars := strings.Count(b.Host, "*") - strings.Count(a.Host, "*")
	return cmp.Or(stars, len(a.Path)-len(b.Path), strings.Compare(a.String(), b.String()))
}

// Route is a route of a service, with its options as the labels spell them. Managers store it while a deploy runs.
type Route struct {
	Address
	Service string
	Port    uint16 `json:",omitempty"`
	// Options has the route's own options, and the gates that it has from the labels for all routes of its service.
	Options map[string]string `json:",omitempty"`
}

func (r *Route) closedBy(gate string) bool {
	return r != nil && r.Options[gate] != "" && r.Options[gate] != gateOff
}

// Gated reports whether the route has a password or an allowlist of its own.
func (r *Route) Gated() bool { return r.closedBy("password") || r.closedBy("allow") }

// Routes are those of one stack.
type Routes []*Route

// RoutesOf returns the routes of some services. Clients keep gates too, so an option that they do not know must hide none.
func RoutesOf(specs ...*swarm.ServiceSpec) (all Routes) {
	for _, spec := range sortedByName(specs) {
		labels := route.Number(RouteLabels(spec))
		options := map[int]map[string]string{}
		for key, value := range labels {
			number, option := route.SplitLabel(key)
			if options[number] == nil {
				options[number] = map[string]string{}
			}
			options[number][option] = value
		}
		delete(options, -1)
		numbers := slices.Sorted(maps.Keys(options))
		for i, r := range route.LenientOf(labels) {
			own := options[numbers[i]]
			for gate := range gateNouns {
				if key := labels.LabelOf(numbers[i], gate); key != "" {
					own[gate] = labels[key]
				}
			}
			all = append(all, &Route{Address{r.Host, r.Path}, spec.Name, r.Port, own})
		}
	}
	return all
}

// Gated reports whether any of the routes has a password or an allowlist.
func (rs Routes) Gated() bool { return slices.ContainsFunc(rs, (*Route).Gated) }

// With adds those former routes whose address has no route now.
func (rs Routes) With(former Routes) Routes {
	all := slices.Clone(rs)
	for _, was := range former {
		if len(rs.At(was.Address)) == 0 {
			all = append(all, was)
		}
	}
	return all
}

// At returns the routes for exactly one address. Several services may have one.
func (rs Routes) At(a Address) Routes {
	return rs.where(func(r *Route) bool { return r.Address == a })
}

func (rs Routes) where(wanted func(*Route) bool) (found Routes) {
	for _, r := range rs {
		if wanted(r) {
			found = append(found, r)
		}
	}
	return found
}

func (rs Routes) hasHost(host string) bool {
	return slices.ContainsFunc(rs, func(r *Route) bool { return r.Host == host })
}

// above returns the routes that cover an address, in the order in which proxies try them.
func (rs Routes) above(a Address) Routes {
	if !rs.hasHost(a.Host) && !rs.hasHost(route.Wildcard(a.Host)) {
		a.Host = route.AnyHost
	}
	covering := rs.where(func(r *Route) bool { return r.covers(a) })
	slices.SortStableFunc(covering, func(x, y *Route) int { return broadestFirst(y.Address, x.Address) })
	return covering
}

// serving returns the route that gets the requests of an address, nil if none does.
func (rs Routes) serving(a Address) *Route {
	if covering := rs.above(a); len(covering) > 0 {
		return covering[0]
	}
	return nil
}

// deciding returns the route that sets or lifts a gate for an address, nil if none does. As in route.GuardsOf, a route cannot lift the
// gate that another service has for the same address.
func (rs Routes) deciding(a Address, gate string) *Route {
	naming := rs.above(a).where(func(r *Route) bool { return r.Options[gate] != "" })
	if len(naming) == 0 {
		return nil
	}
	for _, twin := range naming.At(naming[0].Address) {
		if twin.closedBy(gate) {
			return twin
		}
	}
	return naming[0]
}

// addresses returns each address at which the routes may treat requests differently from those above it, the broadest first.
func (rs Routes) addresses() (all []Address) {
	for _, r := range rs {
		all = append(all, r.Address)
		for _, wildcard := range rs {
			if wildcard.Host == route.Wildcard(r.Host) {
				all = append(all, Address{r.Host, wildcard.Path})
			}
		}
	}
	slices.SortFunc(all, broadestFirst)
	return slices.Compact(all)
}

// RouteLabels returns the labels of a spec that declare routes.
func RouteLabels(spec *swarm.ServiceSpec) map[string]string {
	labels := map[string]string{}
	for key, value := range spec.Labels {
		if route.IsLabel(key) {
			labels[key] = value
		}
	}
	return labels
}

// WithRouteLabels returns a spec with other routes. If it has them already, the result is spec itself.
func WithRouteLabels(spec *swarm.ServiceSpec, labels map[string]string) *swarm.ServiceSpec {
	if maps.Equal(RouteLabels(spec), labels) {
		return spec
	}
	result := *spec
	result.Labels = map[string]string{}
	maps.Copy(result.Labels, spec.Labels)
	maps.DeleteFunc(result.Labels, func(key, _ string) bool { return route.IsLabel(key) })
	maps.Copy(result.Labels, labels)
	return &result
}

// sameRoutes reports whether two sets of labels declare the same routes, however they number and spell them. With an unknown option
// they never do, since they may differ in it.
func sameRoutes(a, b map[string]string) bool {
	byAddress := func(labels map[string]string) map[string]route.Route {
		routes := map[string]route.Route{}
		for _, r := range route.Of(labels) {
			routes[r.String()] = r
		}
		return routes
	}
	inA := byAddress(a)
	return len(inA) > 0 && reflect.DeepEqual(inA, byAddress(b))
}
