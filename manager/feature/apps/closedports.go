package apps

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/health"
	"skein/manager/dispatcher"
)

const (
	// closedPortsWait bounds the wait for a busy dispatcher. The health of apps is worth an answer without their ports.
	closedPortsWait = time.Second
	// maxNamed keeps a range of ports, or a long list of zones, from filling the screen.
	maxNamed = 3
)

// judgePublishedPorts finds the services whose tasks listen on none of their published TCP targets.
func (j *Judge) judgePublishedPorts(services map[string]*verdict) {
	if j.ClosedPorts == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), closedPortsWait)
	defer cancel()
	byService, err := j.ClosedPorts(ctx)

	for _, v := range services {
		// Jobs, and services that are stopped, asleep or scaled to 0, want no task.
		if v.Wanted == 0 || !v.publishes() {
			continue
		}

		if closed, isListed := byService[v.ID]; err != nil || closed.Unknown {
			v.doubt(health.PortsClosed)
		} else if isListed {
			v.closedPorts(closed)
		}
	}
}

func (v *verdict) closedPorts(found dispatcher.ClosedPorts) {
	v.ClosedPorts = explainClosedPorts(found)
	r := health.Reason{Code: health.PortsClosed, Text: v.ClosedPorts.Text, Fix: v.ClosedPorts.Fix}

	publishesUDP := len(found.Ports) < len(v.svc.Ports)
	switch {
	case len(found.ListensOn) == 0, publishesUDP:
		r.State = health.Healthy // It may be a standby, start slowly, or serve its clients by UDP.
	case v.routed():
		r.State = health.Degraded // Its clients may all come by the route.
	default:
		r.State = health.Down
		r.Alert = r.Code.AlertKind()
	}
	v.addReason(r)
}

func explainClosedPorts(found dispatcher.ClosedPorts) *health.ClosedPorts {
	closed := &health.ClosedPorts{ListensOn: slices.Clone(found.ListensOn)}
	var mappings []string
	for _, p := range found.Ports {
		closed.Ports = append(closed.Ports, health.PublishedPort{Published: p.Published, Target: p.Target})
		mappings = append(mappings, portMapping(p.Published, p.Target))
		closed.ListensOn = slices.DeleteFunc(closed.ListensOn, func(port uint32) bool { return port == p.Target })
	}

	first := closed.Ports[0]
	effect := fmt.Sprintf("published port %s refuses connections", mappings[0])
	targets := fmt.Sprint(first.Target)
	if len(mappings) > 1 {
		effect = fmt.Sprintf("published ports %s refuse connections", nameSome(mappings))
		targets = "their targets"
	}

	if slices.Contains(found.ListensOn, first.Target) {
		closed.Text = fmt.Sprintf("%s: the tasks listen on %d, but only on loopback", effect, first.Target)
		closed.Fix = fmt.Sprintf("Have the server listen on 0.0.0.0:%d.", first.Target)
		return closed
	}

	closed.Text = fmt.Sprintf("%s: no task can be reached on %s", effect, targets)
	if len(closed.ListensOn) > 0 {
		closed.Text = fmt.Sprintf("%s: the tasks listen on %s, not on %s", effect, nameSome(closed.ListensOn), targets)
	}

	retarget := "Correct the target"
	if len(mappings) == 1 && len(closed.ListensOn) == 1 {
		retarget = "Publish " + portMapping(first.Published, closed.ListensOn[0]) + " instead"
	}
	closed.Fix = fmt.Sprintf("%s, or have the server listen on 0.0.0.0:%d.", retarget, first.Target)
	return closed
}

// portMapping writes a published port as a Compose file does.
func portMapping(published, target uint32) string {
	if published == 0 {
		return fmt.Sprint(target)
	}
	return fmt.Sprintf("%d:%d", published, target)
}

// nameSome lists the first items, and counts the others.
func nameSome[T any](items []T) string {
	var names []string
	for _, item := range items[:min(len(items), maxNamed)] {
		names = append(names, fmt.Sprint(item))
	}

	text := strings.Join(names, ", ")
	if more := len(items) - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
