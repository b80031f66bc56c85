package diagnose

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/runtime/shellquote"
)

// namesOf returns the names by which s can resolve another service. An alias counts only on a network that both are on.
func (s *service) namesOf(o swarm.Service) []string {
	names := []string{o.Spec.Name}
	for _, n := range where(o.Spec.TaskTemplate.Networks, s.isOnNetwork) {
		names = append(names, n.Aliases...)
	}
	return names
}

// allNamesOf returns the names that a service has on any of its networks.
func allNamesOf(s swarm.Service) []string {
	names := []string{s.Spec.Name}
	for _, n := range s.Spec.TaskTemplate.Networks {
		names = append(names, n.Aliases...)
	}
	return names
}

func (s *service) sharesNetwork(o swarm.Service) bool {
	return slices.ContainsFunc(o.Spec.TaskTemplate.Networks, s.isOnNetwork)
}

func (s *service) isOnNetwork(a swarm.NetworkAttachmentConfig) bool {
	return slices.ContainsFunc(s.Spec.TaskTemplate.Networks, func(own swarm.NetworkAttachmentConfig) bool { return own.Target == a.Target })
}

func (s *service) network(a swarm.NetworkAttachmentConfig) (n network.Inspect) {
	n.Name = a.Target
	_ = s.get("/networks/"+a.Target, &n) // the id will do
	return n
}

// called are the other services that the task's variables, arguments or log name: by their full name, or within reach by any.
func (q *inquiry) called() []swarm.Service {
	words := map[string]bool{}
	for _, word := range hostWord().FindAllString(q.mentions(), -1) {
		words[word] = true
	}
	return where(q.allServices(), func(o swarm.Service) bool {
		names := q.namesOf(o)
		if !q.sharesNetwork(o) && o.Spec.Labels[stackLabel] == q.Spec.Labels[stackLabel] {
			names = allNamesOf(o) // The missing network may be the mistake.
		}
		return o.ID != q.ID && slices.ContainsFunc(names, func(n string) bool { return words[n] })
	})
}

var (
	hostWord = pattern(`[\w-]+`)
	loopback = pattern(`(?:localhost|127\.0\.0\.1|::1)\b`)
)

func (q *inquiry) mentions() string {
	return strings.Join(slices.Concat(q.spec.Env, q.spec.Command, q.spec.Args, q.log, q.Lookups), " ")
}

func (q *inquiry) checkLookups() []Finding {
	lines := q.said("enotfound", "eai_again", "name or service not known", "name resolution", "no such host", "could not translate host", "could not resolve", "host not found", "bad address", "unknownhost")
	if len(lines) == 0 && (len(q.Lookups) == 0 || !q.ailing) { // many programs ask for names that they can do without
		return nil
	}
	for _, o := range q.called() {
		if !q.sharesNetwork(o) && (len(q.Lookups) == 0 || slices.ContainsFunc(allNamesOf(o), func(n string) bool { return slices.Contains(q.Lookups, n) })) {
			fix := Fix{}.WithNote("Put both on one overlay network.")
			if networks := o.Spec.TaskTemplate.Networks; len(networks) > 0 {
				fix = q.update("--network-add {}", q.network(networks[0]).Name)
			}
			return []Finding{q.weigh(problem("no-shared-network", fix, "it cannot resolve service %s: they share no network", o.Spec.Name), lines)}
		}
	}
	f := problem("lookup", Fix{}, "%s cannot resolve %s", q.taskName(q.task), cmp.Or(strings.Join(checkup.Few(q.Lookups), ", "), "a name"))
	networks, first := q.Spec.TaskTemplate.Networks, append(q.Lookups, "")[0]
	unshared, isUnshared := q.checkUnsharedAlias()
	switch servers := orZero(q.spec.DNSConfig).Nameservers; {
	case isUnshared:
		f = unshared
	case first != "" && !strings.Contains(first, "."):
		f.Cause += ": " + q.explainLocalName(first)
		f.Fix = q.adviceOnContainerName(first)
	case len(networks) > 0 && !slices.ContainsFunc(networks, func(a swarm.NetworkAttachmentConfig) bool { return !q.network(a).Internal }):
		f.Cause += ": all its networks are internal, so it has no internet access"
	case len(servers) > 0:
		f.Cause += fmt.Sprint(": it asks DNS servers of its own, ", servers)
	}
	if f = q.weigh(f, lines); len(lines) == 0 {
		f.Severity = checkup.Advice
	}
	return []Finding{f}
}

func (q *inquiry) checkConnections() (found []Finding) {
	name, lines := q.taskName(q.task), q.said("connection refused", "econnrefused", "no route to host", "ehostunreach", "network is unreachable", "enetunreach")
	refused := len(lines) > 0 || q.ailing && q.FailedConnects >= often
	if refused || q.ailing {
		peers := where(q.called(), q.sharesNetwork)
		for _, f := range q.checkAliases(peers) {
			found = append(found, q.weigh(f, lines))
		}
		for _, o := range peers[:min(len(peers), maxExamined)] {
			for _, f := range q.checkPeer(o, refused) {
				found = append(found, q.weigh(f, lines))
			}
		}
	}
	switch {
	case checkup.HasProblem(found):
	case len(q.Unanswered) > 0:
		fix := Fix{}.WithNote("The address is out of date, or a firewall drops the packets.")
		found = append(found, problem("unanswered", fix, "%s tries to connect to %s, and gets no answer", name, q.describe(q.Unanswered)))
	case slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "::1") }) && !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "127.0.0.1") }):
		fix := Fix{}.WithNote("Call 127.0.0.1 for a server in the task that has only IPv4, and another service by its name.")
		found = append(found, q.weigh(problem("localhost", fix, "%s calls localhost by IPv6, and nothing in the task listens there", name), lines))
	case len(lines) > 0 && (slices.ContainsFunc(lines, loopback().MatchString) || slices.ContainsFunc(slices.Concat(q.spec.Env, q.spec.Args), loopback().MatchString)):
		fix := Fix{}.WithNote("Call another service by its name, on a network that both have.")
		found = append(found, q.weigh(problem("localhost", fix, "connections of %s are refused, and it names localhost: that is the task itself, not its node or another service", name), lines))
	case len(lines) > 0:
		found = append(found, q.weigh(problem("refused", Fix{}, "%s cannot connect to a server that it needs", name), lines))
	case refused:
		found = append(found, advice("refused", Fix{}, "%d connections of %s have failed since its start", q.FailedConnects, name))
	}
	if q.stalls && len(q.Awaited) > 0 {
		found = append(found, advice("awaited", Fix{}, "while requests wait, %s gets no response from %s", name, q.describe(q.Awaited)))
	}
	if q.Backlog > 0 {
		found = append(found, q.weigh(problem("backlog", Fix{}, "%s has not accepted %d connections: it hangs, or all its workers are busy", name, q.Backlog), nil))
	}
	return found
}

// checkCalls finds calls that fail though their server is well.
func (q *inquiry) checkCalls() (found []Finding) {
	if !runs(q.task) { // the same words then mean an address that it cannot listen on, or a server that has just gone
		return nil
	}
	name := q.taskName(q.task)
	if q.stalls && q.Backlog > 0 && slices.ContainsFunc(q.Awaited, func(a netip.AddrPort) bool { return a.Addr().IsLoopback() && q.listensAt(fmt.Sprint(a.Port())) }) {
		var c container.InspectResponse // what waits may be a health check, also one of the image
		if q.src.get(q.ctx, extraWait, "/containers/"+orZero(q.task.Status.ContainerStatus).ContainerID+"/json", &c) == nil && orZero(c.State).Health == nil {
			fix := Fix{}.WithNote("Give it more workers or threads, or do without that call.")
			found = append(found, problem("calls-itself", fix, "%s waits for an answer from itself, and has no worker free to give it", name))
		}
	}
	lines := where(q.said("cannot assign requested address", "eaddrnotavail"), func(line string) bool { return !containsAny(line, "bind", "listen", "::", "localhost") })
	if len(lines) >= often {
		fix := Fix{}.WithNote("A closed connection keeps its port for a minute: have the program reuse connections. A call of an IPv6 address without IPv6 fails in the same way.")
		f := problem("local-ports", fix, "%s cannot open connections: it seems to have used up its local ports", name)
		if ports := q.spec.Sysctls["net.ipv4.ip_local_port_range"]; ports != "" {
			f = f.With("its sysctl net.ipv4.ip_local_port_range is " + ports)
		}
		found = append(found, q.weigh(f, lines))
	}
	if lines := q.said("connection (is|already|is already|has been) closed", "server has gone away", "after connection closed"); q.ailing && len(lines) >= often {
		fix := Fix{}.WithNote("Servers close idle connections, and all at a restart: have the program connect again. Until then: skein restart %s", shellquote.Word(q.Spec.Name))
		found = append(found, q.weigh(problem("closed-connection", fix, "%s keeps using a closed connection", name), lines))
	}
	return found
}

// describe names the servers at addresses.
func (c *cluster) describe(list []netip.AddrPort) string {
	var texts []string
	for _, a := range list {
		text := a.String()
		if a.Port() == 53 {
			text = "the DNS server at " + text
		}
		for _, s := range c.allServices() {
			if hasVirtualIP(s, a.Addr()) {
				text = fmt.Sprintf("service %s, port %d", s.Spec.Name, a.Port())
			}
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "; ")
}

// checkAliases finds a name that the task uses, and that two services have on one of its networks.
func (q *inquiry) checkAliases(peers []swarm.Service) []Finding {
	words, owners := hostWord().FindAllString(q.mentions(), -1), map[[2]string]string{}
	for _, o := range peers {
		for _, n := range o.Spec.TaskTemplate.Networks {
			shared := slices.ContainsFunc(q.Spec.TaskTemplate.Networks, func(own swarm.NetworkAttachmentConfig) bool { return own.Target == n.Target })
			for _, alias := range n.Aliases {
				if other := owners[[2]string{n.Target, alias}]; shared && other != "" && other != o.Spec.Name && slices.Contains(words, alias) {
					return []Finding{problem("alias", Fix{}.WithNote("Call the right one by its full name."), "services %s and %s have the same alias %s on its network", other, o.Spec.Name, alias)}
				}
				owners[[2]string{n.Target, alias}] = o.Spec.Name
			}
		}
	}
	return nil
}

// checkPeer looks at a service that the task calls.
func (q *inquiry) checkPeer(o swarm.Service, refused bool) []Finding {
	peer, err := q.readService(o.ID)
	if err != nil || peer.isJob() {
		return nil
	}
	name, h := o.Spec.Name, peer.health()
	switch {
	case h.Has(health.NoTask, health.Starting, health.CrashLoop, health.Memory, health.Unhealthy):
		return []Finding{problem("peer", run("skein why {}", name), "it calls service %s, which is %s: %s", name, h.State, h.Reasons[0].Text)}
	case len(peer.running) == 0:
		return []Finding{problem("peer", run("skein why {}", name), "it calls service %s, which has no running task", name)}
	case !refused:
		f := advice("peer", run("skein why {}", name), "it calls service %s, which reports errors", name)
		if _, f.Logs = complaints(withoutRefusals(q.recentLog(peer.running[0]))); f.Logs == nil {
			return nil
		}
		return []Finding{f}
	}
	sockets, err := peer.listeners(peer.running[0])
	open := where(sockets, func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() })
	switch {
	case err != nil:
		return nil
	case len(sockets) == 0:
		return []Finding{problem("peer", run("skein why {}", name), "it calls service %s, which listens on no port", name)}
	case len(open) == 0:
		return []Finding{problem("peer", Fix{}.WithNote("Have it listen on 0.0.0.0."), "it calls service %s, which listens on %s only", name, sockets[0])}
	}
	for _, p := range o.Endpoint.Ports {
		if p.PublishedPort != p.TargetPort && strings.Contains(q.mentions(), fmt.Sprint(p.PublishedPort)) {
			return []Finding{problem("peer", Fix{}, "it calls service %s at its published port %d: between services the port is %d", name, p.PublishedPort, p.TargetPort)}
		}
	}
	for _, called := range q.namesOf(o) {
		m := regexp.MustCompile(`\b` + regexp.QuoteMeta(called) + `:(\d+)`).FindStringSubmatch(q.mentions())
		if m != nil && !slices.ContainsFunc(open, func(a netip.AddrPort) bool { return fmt.Sprint(a.Port()) == m[1] }) {
			return []Finding{problem("peer", Fix{}, "it calls port %s of service %s, which listens on %d", m[1], name, open[0].Port())}
		}
	}
	return nil
}
