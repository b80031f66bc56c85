package protection

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
)

// routedStack reads "SERVICE ADDRESS,OPTION=VALUE... + SERVICE...". The address "all" stands for all routes, and a password is a user's name.
func routedStack(text string) (specs []*swarm.ServiceSpec) {
	for service := range strings.SplitSeq(text, " + ") {
		words := strings.Fields(service)
		labels := map[string]string{}
		for number, word := range words[1:] {
			for setting := range strings.SplitSeq("host="+word, ",") {
				option, value, _ := strings.Cut(setting, "=")
				if option == "password" && value != gateOff {
					value += ":$2a$04$" + strings.Repeat("x", 53)
				}
				if !strings.HasPrefix(word, "all,") {
					labels[route.Key(number, option)] = value
				} else if option != "host" {
					labels[route.Label+"."+option] = value
				}
			}
		}
		specs = append(specs, &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: words[0], Labels: labels}})
	}
	return specs
}

func decided(decide func(Change) Decision, before, after []*swarm.ServiceSpec) (result []*swarm.ServiceSpec) {
	decision := decide(Change{Before: before, After: after})
	for _, spec := range after {
		result = append(result, decision.ApplyTo(spec))
	}
	return result
}

// visit returns who answers a request, and the users and networks that the proxies' own rules let through.
func visit(specs []*swarm.ServiceSpec, address string) (server string, users, networks []string) {
	host, path, _ := strings.Cut(address, "/")
	byHost, servers := map[string][]*route.Route{}, map[*route.Route]string{}
	for _, spec := range specs {
		for _, r := range route.OfSpec(spec) {
			byHost[r.Host] = append(byHost[r.Host], &r)
			servers[&r] = fmt.Sprintf("%s:%d", spec.Name, r.Port)
		}
	}
	for _, routes := range byHost {
		slices.SortStableFunc(routes, func(a, b *route.Route) int { return len(b.Path) - len(a.Path) })
	}
	routes := slices.Concat(byHost[host], byHost[route.Wildcard(host)])
	if i := slices.IndexFunc(routes, func(r *route.Route) bool { return r.Covers("/" + path) }); i >= 0 {
		server = servers[routes[i]]
	}
	guards := route.GuardsOf("/"+path, routes)
	for _, r := range guards.Password {
		users = slices.AppendSeq(users, maps.Keys(r.Users))
	}
	for _, r := range guards.Allow {
		networks = append(networks, r.Allow[0].Addr().String())
	}
	return server, users, networks
}

func TestGatesBelongToTheAddress(t *testing.T) {
	for name, row := range map[string]struct{ before, after, visit, deployed, rolledBack string }{
		"left out":           {"web a.t,password=ann,allow=::1", "web a.t", "a.t", "web:80 ann ::1", "web:80 ann ::1"},
		"for all routes":     {"web a.t b.t all,password=ann", "web a.t b.t", "b.t", "web:80 ann", "web:80 ann"},
		"off":                {"web a.t,password=ann,allow=::1", "web a.t,password=off", "a.t", "web:80 ::1", "web:80 ann ::1"},
		"replaced":           {"web a.t,password=ann", "web a.t,password=bob", "a.t", "web:80 bob", "web:80 ann"},
		"reordered":          {"web a.t,password=ann b.t", "web b.t a.t", "a.t", "web:80 ann", "web:80 ann"},
		"the other stays":    {"web a.t,password=ann b.t", "web b.t a.t", "b.t", "web:80", "web:80"},
		"moved":              {"web a.t,password=ann", "web + api a.t", "a.t", "api:80 ann", "api:80 ann"},
		"renamed host":       {"web a.t a.t/x,password=ann", "web b.t", "b.t/x", "web:80 ann", "web:80 ann"},
		"path left out":      {"web a.t:81 a.t:81/x,password=ann", "web a.t:82", "a.t/x/y", "web:82 ann", "web:82 ann"},
		"path with its port": {"web a.t:81 a.t:90/x,password=ann", "web a.t:82", "a.t/x", "web:90 ann", "web:90 ann"},
		"only that path":     {"web a.t a.t/x,password=ann", "web a.t", "a.t/y", "web:80", "web:80"},
		"a broader password": {"web a.t a.t/x,password=ann", "web a.t,password=bob", "a.t/x", "web:80 ann", "web:80 ann"},
		"inherited":          {"web a.t,password=ann + api a.t/x", "api a.t/x", "a.t/x", "api:80 ann", "api:80 ann"},
		"from a wildcard":    {"web *.t/x,password=ann a.t", "web a.t", "a.t/x", "web:80 ann", "web:80 ann"},
		"an exemption":       {"web a.t,password=ann a.t/x,password=off", "web a.t", "a.t/x", "web:80", "web:80"},
		"a new exemption":    {"web a.t,password=ann", "web a.t a.t/x,password=off", "a.t/x", "web:80", "web:80 ann"},
		"no longer served":   {"web a.t,password=ann b.t", "web b.t", "a.t", "", ""},
	} {
		check := func(decide func(Change) Decision, want string) {
			server, users, networks := visit(decided(decide, routedStack(row.before), routedStack(row.after)), row.visit)
			if got := strings.Join(slices.Concat([]string{server}, users, networks), " "); got != want {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
		check(DeployGates, row.deployed)
		check(RollBackGates, row.rolledBack)
	}
}

func TestNoChangeOpensAnAddressUnasked(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	addresses := []string{"a.t", "a.t/x", "a.t/x/y", "b.t", "b.t/x", "*.t", "*.t/x"}
	closed := []string{"", "", ",password=ann", ",password=bob", ",allow=::1", ",password=ann,allow=::2"}
	withOff := append(slices.Clone(closed), ",password=off", ",allow=off")
	generate := func(options []string) string {
		services := []string{"api", "web"}
		for _, i := range random.Perm(len(addresses))[:random.IntN(6)] {
			services[random.IntN(2)] += " " + addresses[i] + options[random.IntN(len(options))]
		}
		return strings.Join(services, " + ")
	}
	for round := range 1000 {
		decide, from, to := DeployGates, generate(withOff), generate(closed)
		if round%2 == 0 {
			decide, to = RollBackGates, generate(withOff)
		}
		before, asked := routedStack(from), routedStack(to)
		after := decided(decide, before, asked)
		for _, address := range []string{"a.t", "a.t/x", "a.t/x/y", "b.t", "b.t/x/y", "c.t", "c.t/x"} {
			_, hadUsers, hadNetworks := visit(before, address)
			wantServer, _, _ := visit(asked, address)
			server, users, networks := visit(after, address)
			opened := server != "" && (len(users) < len(hadUsers) || len(networks) < len(hadNetworks))
			if opened || server != wantServer {
				t.Fatalf("round %d, %q to %q: %s is served by %q, not %q, for %v %v", round, from, to, address, server, wantServer, users, networks)
			}
		}
		for i, again := range decided(decide, after, asked) {
			if !maps.Equal(again.Labels, after[i].Labels) {
				t.Fatalf("round %d, %q to %q: the same change again makes %v of %v", round, from, to, again.Labels, after[i].Labels)
			}
		}
	}
}

func TestAnUnknownOptionHidesNoGate(t *testing.T) {
	web := func(labels map[string]string) []*swarm.ServiceSpec {
		labels["skein.routes.0.host"] = "a.test"
		return []*swarm.ServiceSpec{{Annotations: swarm.Annotations{Name: "web", Labels: labels}}}
	}
	const allow, future = "skein.routes.0.allow", "skein.routes.0.future"
	before := web(map[string]string{future: "1", allow: "192.0.2.0/24"})
	after := web(map[string]string{future: "2"})

	got := decided(DeployGates, before, after)[0].Labels
	if got[allow] != "192.0.2.0/24" || got[future] != "2" {
		t.Errorf("got %v, want the former allowlist and the option's new value", got)
	}
}
