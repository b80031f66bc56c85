// This file has the rule for a task that is astray: all old tasks of its update listen on a published TCP target, and it listens beyond
// loopback but on none of its own. To let it run would cut off every client of the published ports. awaitPorts applies the rule.

package tasks

import (
	"fmt"
	"slices"
	"time"

	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/overlay/diag"
	"skein/runtime/reason"
)

// neededTargets returns the published ports of which the task has to open one. The first is the one to name in a message.
func (t *controller) neededTargets() []*api.PortConfig {
	// The listeners of the host's network cannot be told from those of other programs.
	if !t.a.NeedsTarget || t.onHost() {
		return nil
	}

	// A target on which the service has listened matters more than an unused one, such as 443 beside 80.
	var served, others []*api.PortConfig
	for _, p := range t.a.Ports {
		switch {
		case p.Protocol != "tcp":
		case slices.Contains(t.a.ServiceListens, p.Target):
			served = append(served, p)
		default:
			others = append(others, p)
		}
	}
	return append(served, others...)
}

// missedTargets returns a port to wait for while none of the needed targets is open.
func (t *controller) missedTargets(tcp []diag.Socket) []awaitedPort {
	needed := t.neededTargets()
	open := portsBeyondLoopback(tcp)
	isOpen := func(p *api.PortConfig) bool { return slices.Contains(open, p.Target) }
	if len(needed) == 0 || slices.ContainsFunc(needed, isOpen) {
		return nil
	}
	return []awaitedPort{{protocol: "tcp", number: needed[0].Target, published: true, needed: true}}
}

// isAstray is false for a task that listens nowhere, which may be a standby or a worker from now on.
func isAstray(closed []awaitedPort, tcp []diag.Socket) bool {
	missesTargets := slices.ContainsFunc(closed, func(p awaitedPort) bool { return p.needed })
	return missesTargets && len(portsBeyondLoopback(tcp)) > 0
}

// astrayDeadline returns when a task that is astray fails. Its wait for ports has begun when its health check passed, if it has one.
func astrayDeadline(r record.Container, began time.Time) time.Time {
	// Another listener does not show that the server has started: debuggers and JMX open theirs long before.
	deadline := r.State.StartedAt.Add(routeWait)
	if r.HealthCheck() != nil {
		deadline = began.Add(routeWaitListening)
	}

	if check := r.Config.Healthcheck; check != nil {
		startPeriodEnds := r.State.StartedAt.Add(check.StartPeriod)
		if startPeriodEnds.After(deadline) {
			return startPeriodEnds
		}
	}
	return deadline
}

func (t *controller) astrayActivity(tcp []diag.Socket) string {
	return fmt.Sprintf("waiting for port %d (the task listens on %s)", t.neededTargets()[0].Target, namePorts(portsBeyondLoopback(tcp)))
}

func (t *controller) astrayError(tcp []diag.Socket) error {
	port := t.neededTargets()[0]
	open := portsBeyondLoopback(tcp)

	// A port that is published without a number is written as its target alone.
	mappingTo := func(target uint32) string {
		if port.Published == 0 {
			return fmt.Sprint(target)
		}
		return fmt.Sprintf("%d:%d", port.Published, target)
	}

	cause := fmt.Sprintf("port %s is published, but the task listens on %s", mappingTo(port.Target), namePorts(open))
	fixes := fmt.Sprintf("publish %s, or have the server listen on 0.0.0.0:%d", mappingTo(open[0]), port.Target)
	return reason.NotListening.Mark(fmt.Errorf("%s: %s; a slower server needs a start_period", cause, fixes))
}

// portsBeyondLoopback returns each port once, the lowest first.
func portsBeyondLoopback(listeners []diag.Socket) (ports []uint32) {
	for _, s := range listeners {
		if !s.Local.Addr().IsLoopback() {
			ports = append(ports, uint32(s.Local.Port()))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

func namePorts(ports []uint32) string {
	var names []string
	for _, port := range ports {
		names = append(names, fmt.Sprint(port))
	}
	return some(names)
}
