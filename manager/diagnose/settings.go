package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/net/http/httpproxy"

	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

var (
	// brokenValue is quoted within a sentence, unlike a field of a structured log, and ends in a line break: escaped, or as it is.
	brokenValue  = pattern(`\w b?['"][^'"\n]*[^'"\s](?:\\r|\\n|\n)+['"](?:$|[\s@:,)])`)
	loopbackPort = pattern(`(?:localhost|127\.0\.0\.1):(\d+)`)
)

// checkSettings finds what the program was told wrongly. Findings name variables, and never have their values.
func (q *inquiry) checkSettings() []Finding {
	if !q.ailing {
		return nil
	}
	env := map[string]string{}
	for _, pair := range q.spec.Env {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	found := slices.Concat(q.checkHost(), q.checkLineBreak())
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if u, err := url.Parse(env[name]); err == nil && (u.Scheme == "http" || u.Scheme == "https") && !strings.HasSuffix(strings.ToLower(name), "_proxy") {
			found = slices.Concat(found, q.checkProxy(env, name, u), q.checkLoop(name, u))
		}
	}
	return found
}

// checkProxy finds the address of a service that is left to a proxy. Some programs ignore the variables, so it takes a log line to be a problem.
func (q *inquiry) checkProxy(env map[string]string, variable string, to *url.URL) []Finding {
	get := func(name string) string { return cmp.Or(env[name], env[strings.ToUpper(name)]) }
	config := httpproxy.Config{HTTPProxy: get("http_proxy"), HTTPSProxy: get("https_proxy"), NoProxy: get("no_proxy")}
	if proxy, _ := config.ProxyFunc()(to); proxy == nil {
		return nil
	}
	peers := where(q.allServices(), func(o swarm.Service) bool { return q.sharesNetwork(o) && slices.Contains(q.namesOf(o), to.Hostname()) })
	if len(peers) == 0 {
		return nil
	}
	f := advice("proxy", Fix{}.WithNote("Add the host of %s to no_proxy: a proxy outside cannot reach a service by its name.", variable),
		"%s_proxy sends its calls of service %s through a proxy, since no_proxy lacks that name", to.Scheme, peers[0].Spec.Name)
	if _, f.Logs = complaints(q.said("proxy", `40[37]\b`, `50[234]\b`, "timed out")); f.Logs != nil {
		f.Severity = checkup.Problem
	}
	return []Finding{f}
}

// checkLoop finds a proxy that is its own backend. Many apps are told their own address, so it takes the sign of a loop too: headers that grow.
func (q *inquiry) checkLoop(variable string, to *url.URL) []Finding {
	own := loopback().MatchString(to.Hostname()) || slices.Contains(allNamesOf(q.Service), to.Hostname())
	if !own || !q.listensAt(cmp.Or(to.Port(), "80")) || q.health().Traffic.Statuses[http.StatusRequestHeaderFieldsTooLarge] < often {
		return nil
	}
	return []Finding{problem("calls-itself", Fix{}.WithNote("Name the service that is to get the requests."),
		"%s is the service's own address, and headers grow too large: it seems to pass requests to itself in a loop", variable)}
}

// listensAt reports whether a route or a published port leads to that port.
func (s *service) listensAt(port string) bool {
	return slices.ContainsFunc(route.OfSpec(&s.Spec), func(r route.Route) bool { return fmt.Sprint(r.Port) == port }) ||
		slices.ContainsFunc(s.Endpoint.Ports, func(p swarm.PortConfig) bool { return fmt.Sprint(p.TargetPort) == port })
}

// checkHost wants the route's host in the line: apps rightly refuse other names.
func (q *inquiry) checkHost() []Finding {
	refusals := q.said(`(disallowed|blocked|invalid|untrusted) ?(http_)?(host|domain)`, `host\b.* not (allowed|trusted)`)
	for _, r := range route.OfSpec(&q.Spec) {
		if lines := where(refusals, func(line string) bool { return strings.Contains(line, r.Host) }); len(lines) > 0 {
			return []Finding{q.weigh(problem("host", Fix{}.WithNote("Add it to the app's list of allowed hosts."), "the app refuses the host name %s", r.Host), lines)}
		}
	}
	return nil
}

// checkLineBreak goes by the log, since nobody may read a secret. For the same reason it quotes nothing.
func (q *inquiry) checkLineBreak() []Finding {
	var names []string
	for _, s := range q.spec.Secrets {
		names = append(names, s.SecretName)
	}
	for i, line := range q.log {
		if len(names) > 0 && complaint().MatchString(line) && brokenValue().MatchString(strings.Join(q.log[i:min(i+2, len(q.log))], "\n")) {
			return []Finding{problem("line-break", Fix{}.WithNote("echo adds one: create a secret with printf %%s."),
				"an error in its log quotes a value that ends in a line break, perhaps that of secret %s", strings.Join(checkup.Few(names), " or "))}
		}
	}
	return nil
}

// checkProbeAddress explains a health check that calls localhost in vain. The task that failed has no sockets left, so its successor is asked.
func (q *inquiry) checkProbeAddress() []Finding {
	m := loopbackPort().FindStringSubmatch(strings.Join(orZero(q.spec.Healthcheck).Test, " "))
	for _, slot := range q.slots {
		if t := slot[len(slot)-1]; m != nil && t.Status.State == swarm.TaskStateStarting && sameSpec(t, q.task) {
			sockets, _ := q.listeners(t) // unknown ones explain nothing
			sockets = where(sockets, func(a netip.AddrPort) bool { return fmt.Sprint(a.Port()) == m[1] })
			if len(sockets) == 0 || slices.ContainsFunc(sockets, func(a netip.AddrPort) bool { return a.Addr().IsLoopback() || a.Addr().IsUnspecified() }) {
				return nil
			}
			return []Finding{problem("health-address", Fix{}.WithNote("Have it listen on 0.0.0.0. Some servers take their address from HOSTNAME."),
				"the check calls %s, and the program listens on %s only", m[0], sockets[0])}
		}
	}
	return nil
}
