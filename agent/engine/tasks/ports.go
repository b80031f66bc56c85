// This file has the last step of readiness: a new task waits until it listens where its clients will connect.

package tasks

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/overlay/diag"
	"skein/runtime/backoff"
	"skein/runtime/reason"
)

// servedPortWait is how long a task may take to open a port on which its service listens. It is shorter than routeWait, because a standby
// may rightly keep that port closed, and each replica of an update would cost this time.
const servedPortWait = time.Minute

// awaitedPort is a port that a new task is expected to open.
type awaitedPort struct {
	protocol  string
	number    uint32
	published bool
	// served says that other tasks of the service listen on it. Any other port may be unused, and gets only readyWait.
	served bool
	// anyFixed stands in for the number: every fixed port beyond loopback will do, since a new version may have moved it.
	anyFixed bool
	// needed says that the task has to open this port or another of its kind: see missedTargets.
	needed bool
}

// awaitedPorts returns the served ports that the task's own version still declares, and without a health check all published ones.
// If there are none, the leader may ask for any fixed port.
func (t *controller) awaitedPorts(r record.Container, declared map[uint32]bool) (ports []awaitedPort) {
	publishedTCP := map[uint32]bool{}
	for _, p := range t.a.Ports {
		port := awaitedPort{protocol: p.Protocol, number: p.Target, published: true}
		if p.Protocol == "tcp" {
			publishedTCP[p.Target] = true
			port.served = declared[p.Target] && slices.Contains(t.a.ServiceListens, p.Target)
		}
		listedByKernel := p.Protocol != "sctp"
		if port.served || listedByKernel && r.HealthCheck() == nil {
			ports = append(ports, port)
		}
	}

	// Routes say better than an image where the server listens.
	if len(t.reach.table.of(t.a.TaskId).service().Routes) > 0 {
		return ports
	}
	for _, number := range t.a.ServiceListens {
		if declared[number] && !publishedTCP[number] {
			ports = append(ports, awaitedPort{protocol: "tcp", number: number, served: true})
		}
	}

	if len(ports) == 0 && t.a.AwaitsListener && t.goesByAnyListener(r) {
		return []awaitedPort{{protocol: "tcp", served: true, anyFixed: true}}
	}
	return ports
}

// awaitPorts returns when the awaited ports are open, the task has ended, or the time is up. The note then names those that are closed.
func (t *controller) awaitPorts(ctx context.Context, c Container) (note string, _ error) {
	r, _, _ := c.Watch()
	declared := t.declaredPorts(r)
	awaited := t.awaitedPorts(r, declared)
	if len(awaited) == 0 && len(t.neededTargets()) == 0 {
		return "", nil
	}
	needsUDP := slices.ContainsFunc(awaited, func(p awaitedPort) bool { return p.protocol == "udp" })

	began := time.Now()
	polls := backoff.Doubling{First: readyPoll, Max: readyPollMax}
	for {
		r, removed, changed := c.Watch()
		if removed || !r.State.Active() {
			return "", nil // Wait reports it
		}

		sockets := map[string][]diag.Socket{}
		sockets["tcp"], _ = t.reach.listeners(r.State.Pid) // a process that has just ended has none
		if needsUDP {
			sockets["udp"] = boundUDP(r.State.Pid)
		}
		open := t.noteListeners(r, declared, sockets["tcp"])

		closed := closedPorts(awaited, sockets, t.hasMoved(open) || t.isHealthyAndOpen(r, open))
		closed = append(closed, t.missedTargets(sockets["tcp"])...)
		// A declared port is fixed, whatever its number.
		if len(closed) == 0 || closed[0].anyFixed && len(open) > 0 {
			return "", nil
		}

		limit := portWait(r, closed, sockets["tcp"])
		activity := closed[0].activity()
		if isAstray(closed, sockets["tcp"]) {
			limit = astrayDeadline(r, began).Sub(began)
			activity = t.astrayActivity(sockets["tcp"])
		}

		if time.Since(began) >= limit {
			return t.giveUpOnPorts(closed, sockets["tcp"], boundUDP(r.State.Pid), limit)
		}
		t.activity.Store(activity)

		select {
		case <-time.After(polls.Next()):
		case <-changed:
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

func (p awaitedPort) activity() string {
	if p.anyFixed {
		return "waiting for it to listen on a port"
	}
	return fmt.Sprint("waiting for port ", p.number)
}

func (p awaitedPort) String() string {
	if p.anyFixed {
		return "a fixed TCP port beyond loopback"
	}
	return fmt.Sprintf("port %d/%s", p.number, p.protocol)
}

// adviceIfClosed is for a served port. Only the owner knows whether the new version is slow, or has closed the port on purpose.
func (p awaitedPort) adviceIfClosed() string {
	const ifSlow = "if the server needs longer to start, give it a health check that connects to it"
	if p.anyFixed {
		return "other tasks have listened on one; if this is a standby, or if this version has closed it on purpose, there is nothing to do; " + ifSlow
	}
	return "earlier tasks listened there; if this version has closed it on purpose, remove it from ports, expose and EXPOSE; " + ifSlow
}

func (p awaitedPort) matches(s diag.Socket) bool {
	if p.anyFixed {
		return isFixedListener(s)
	}
	return uint32(s.Local.Port()) == p.number
}

func (p awaitedPort) isOpen(sockets []diag.Socket) bool {
	return slices.ContainsFunc(sockets, func(s diag.Socket) bool {
		return p.matches(s) && (!p.served || !s.Local.Addr().IsLoopback())
	})
}

// closedPorts returns the ports that are still worth waiting for, given the task's sockets by protocol.
func closedPorts(awaited []awaitedPort, sockets map[string][]diag.Socket, onlyPublished bool) []awaitedPort {
	return slices.DeleteFunc(slices.Clone(awaited), func(p awaitedPort) bool {
		return p.isOpen(sockets[p.protocol]) || onlyPublished && !p.published
	})
}

// hasMoved reports whether the task listens on a published port that is new to its service. Its image may still expose the old one, and
// to wait for that would keep clients from the new one.
func (t *controller) hasMoved(open []uint32) bool {
	return slices.ContainsFunc(t.a.Ports, func(p *api.PortConfig) bool {
		return p.Protocol == "tcp" && slices.Contains(open, p.Target) && !slices.Contains(t.a.ServiceListens, p.Target)
	})
}

// isHealthyAndOpen reports whether the task has passed a health check, publishes TCP ports, and listens on all of those. Another port
// that it exposes, such as a debugger's, may then be closed on purpose.
func (t *controller) isHealthyAndOpen(r record.Container, open []uint32) bool {
	isTCP := func(p *api.PortConfig) bool { return p.Protocol == "tcp" }
	isClosed := func(p *api.PortConfig) bool { return isTCP(p) && !slices.Contains(open, p.Target) }

	hasPassedCheck := r.HealthCheck() != nil // Ports are awaited after the check.
	return hasPassedCheck && slices.ContainsFunc(t.a.Ports, isTCP) && !slices.ContainsFunc(t.a.Ports, isClosed)
}

// portWait returns how long these ports are waited for.
func portWait(r record.Container, closed []awaitedPort, tcp []diag.Socket) time.Duration {
	listensElsewhere := slices.ContainsFunc(tcp, func(s diag.Socket) bool { return !s.Local.Addr().IsLoopback() })
	switch {
	case !slices.ContainsFunc(closed, func(p awaitedPort) bool { return p.served || p.needed }):
		return readyWait
	case r.HealthCheck() != nil: // it has passed, so the task has most likely started
		return routeWaitListening
	case r.Config.Healthcheck != nil: // a start period without a test
		return max(servedPortWait, r.Config.Healthcheck.StartPeriod)
	case listensElsewhere:
		return routeWaitListening
	}
	return servedPortWait
}

// giveUpOnPorts fails a new version that is astray, or has moved to loopback a published port or all that it serves. Any other task runs
// with a note. It is not decided earlier, because the images of databases run a temporary server on loopback while they set up.
func (t *controller) giveUpOnPorts(closed []awaitedPort, tcp, udp []diag.Socket, waited time.Duration) (note string, _ error) {
	var names []string
	cause := "the target port is another, or the process does not listen"
	for _, p := range closed {
		names = append(names, p.String())
		if !p.served {
			continue
		}

		onLoopback := slices.IndexFunc(tcp, p.matches)
		if onLoopback < 0 {
			cause = p.adviceIfClosed()
			continue
		}
		cause = fmt.Sprintf("the task listens on %s only: have the server listen on 0.0.0.0:%d", tcp[onLoopback].Local, p.number)
		switch {
		case !t.a.Updating:
		case p.published:
			return "", reason.NotListening.Mark(fmt.Errorf("port %d is published, but %s", p.number, cause))
		case !isReachable(tcp, udp):
			const ifOnPurpose = "if no other service needs the port, remove it from expose and EXPOSE"
			return "", reason.NotListening.Mark(fmt.Errorf("earlier tasks served port %d, but %s; %s", p.number, cause, ifOnPurpose))
		}
	}

	if isAstray(closed, tcp) {
		return "", t.astrayError(tcp)
	}

	slices.Sort(names)
	return fmt.Sprintf("nothing listens on %s after %v: %s", strings.Join(slices.Compact(names), ", "), waited, cause), nil
}

// isReachable reports whether a task listens on anything beyond loopback. If so, a port that it has moved to loopback may be a debugger's.
func isReachable(tcp, udp []diag.Socket) bool {
	// Any TCP port counts, since gRPC's 50051 is among the ephemeral ones. A UDP socket on such a port is most likely a client's.
	return len(portsBeyondLoopback(tcp)) > 0 || slices.ContainsFunc(udp, isFixedListener)
}

// boundUDP lists the UDP sockets in the network namespace of a process. One that has ended has none.
func boundUDP(pid int) []diag.Socket {
	ns, err := diag.Of(pid)
	if err != nil {
		return nil
	}
	defer ns.Close()
	sockets, _ := ns.UDP(diag.Closed)
	return sockets
}
