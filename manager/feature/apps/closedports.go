package apps

import (
	"context"
	"fmt"
	"strings"
	"time"

	"skein/manager/api/health"
	"skein/manager/dispatcher"
)

const (
	// closedPortsWait bounds the wait for a busy dispatcher. The health of apps is worth an answer without their ports.
	closedPortsWait = time.Second
	// maxNamedPorts keeps a range of ports from filling the screen.
	maxNamedPorts = 3
)

// addClosedPorts marks the services whose tasks listen on none of their published TCP targets.
func (j *Judge) addClosedPorts(ctx context.Context, apps []health.App) {
	if j.ClosedPorts == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, closedPortsWait)
	defer cancel()
	byService := j.ClosedPorts(ctx)

	for _, app := range apps {
		for i, svc := range app.Services {
			if closed, found := byService[svc.ID]; found && svc.Wanted > 0 {
				app.Services[i].ClosedPorts = explainClosedPorts(closed)
			}
		}
	}
}

func explainClosedPorts(found dispatcher.ClosedPorts) *health.ClosedPorts {
	closed := &health.ClosedPorts{ListensOn: found.ListensOn}
	var mappings []string
	for _, p := range found.Ports {
		closed.Ports = append(closed.Ports, health.PublishedPort{Published: p.Published, Target: p.Target})
		mappings = append(mappings, portMapping(p.Published, p.Target))
	}

	first := closed.Ports[0]
	effect := fmt.Sprintf("published port %s refuses connections", mappings[0])
	targets := fmt.Sprint(first.Target)
	if len(mappings) > 1 {
		effect = fmt.Sprintf("published ports %s refuse connections", nameSome(mappings))
		targets = "their targets"
	}

	closed.Text = fmt.Sprintf("%s: no task can be reached on %s", effect, targets)
	if len(closed.ListensOn) > 0 {
		closed.Text = fmt.Sprintf("%s: the tasks listen on %s, not on %s", effect, nameSome(closed.ListensOn), targets)
	}

	// The address is named because a server that listens on loopback looks the same from here.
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

// nameSome lists the first ports, and counts the others.
func nameSome[T any](ports []T) string {
	var names []string
	for _, port := range ports[:min(len(ports), maxNamedPorts)] {
		names = append(names, fmt.Sprint(port))
	}

	text := strings.Join(names, ", ")
	if more := len(ports) - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
