package diagnose

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/runtime/reason"
)

// listenWait is how long a running task may take to listen at all.
const listenWait = 10 * time.Second

// replacePort changes one published port. --publish-rm takes all of the same target, so the others are added again.
func (s *service) replacePort(old, next swarm.PortConfig) Fix {
	flag := func(p swarm.PortConfig) string {
		return fmt.Sprintf("published=%d,target=%d,protocol=%s,mode=%s", p.PublishedPort, p.TargetPort, p.Protocol, p.PublishMode)
	}
	args := []any{flag(old), flag(next)}
	for _, p := range s.Endpoint.Ports {
		if p != old && p.TargetPort == old.TargetPort && p.Protocol == old.Protocol && p.PublishMode == old.PublishMode {
			args = append(args, flag(p))
		}
	}
	return s.update("--publish-rm {}"+strings.Repeat(" --publish-add {}", len(args)-1), args...)
}

// republish gives up a host port such as "80/tcp".
func (s *service) republish(port string) Fix {
	if orZero(s.Spec.UpdateConfig).Order == swarm.UpdateOrderStartFirst && len(s.running) >= len(s.slots) {
		return s.update("--update-order stop-first").WithNote("The old task has the port until it stops.")
	}
	for _, p := range s.Endpoint.Ports {
		if next := p; port == fmt.Sprintf("%d/%s", p.PublishedPort, p.Protocol) {
			next.PublishedPort = 0
			return s.replacePort(p, next).WithNote(`With published=0 each task gets a free port, which "skein service ps" shows; or name one.`)
		}
	}
	return Fix{}
}

// checkListeners compares the targets of published ports and routes with the sockets of the newest task.
func (s *service) checkListeners() (found []Finding) {
	routes, ports := route.OfSpec(&s.Spec), where(s.Endpoint.Ports, func(p swarm.PortConfig) bool { return p.Protocol == "tcp" })
	if len(s.running) == 0 || len(routes)+len(ports) == 0 || orZero(s.UpdateStatus).State == swarm.UpdateStateUpdating {
		return nil
	}
	t := slices.MaxFunc(s.running, func(a, b api.Task) int { return a.CreatedAt.Compare(b.CreatedAt) })
	sockets, err := s.listeners(t)
	if err != nil {
		if why := t.Reason.Code; why == reason.RouteUnreachable {
			found = append(found, s.unreachable(t).With(t.Status.Err))
		} else if why == reason.NotListening {
			found = append(found, advice("target-port", Fix{}, "at the start of %s: %s", s.taskName(t), t.Status.Message))
		}
		return found
	}
	if len(sockets) == 0 && s.now.Sub(t.Status.Timestamp) < listenWait {
		return nil
	}
	open := where(sockets, func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() })
	check := func(what string, target uint16, retarget func(uint16) Fix) {
		isTarget, configure := func(a netip.AddrPort) bool { return a.Port() == target }, s.update("--env-add {}", need("SETTING"))
		configure = configure.WithNote("Bind the server to 0.0.0.0:%d, in its command or with a variable (SETTING is NAME=VALUE).", target)
		switch i := slices.IndexFunc(sockets, isTarget); {
		case slices.ContainsFunc(open, isTarget):
		case i >= 0:
			found = append(found, problem("loopback", configure, "%s cannot reach %s: it listens on %s only", what, s.taskName(t), sockets[i]))
		case len(open) > 0:
			found = append(found, problem("target-port", retarget(open[0].Port()), "%s leads to port %d, but %s listens on %d", what, target, s.taskName(t), open[0].Port()))
		default:
			found = append(found, problem("target-port", configure, "%s leads to port %d, but %s listens on no port", what, target, s.taskName(t)))
		}
	}
	for _, p := range ports {
		check(fmt.Sprint("published port ", p.PublishedPort), uint16(p.TargetPort), func(port uint16) Fix {
			next := p
			next.TargetPort = uint32(port)
			return s.replacePort(p, next)
		})
	}

	// The sockets of one task do not show whether clients are refused: it may be a standby, or still starting. The leader sees all tasks.
	refusesClients := func(r health.Reason) bool { return r.Code == health.PortsClosed && !r.IsAdvice() }
	if !slices.ContainsFunc(s.health().Reasons, refusesClients) {
		for i := range found {
			found[i].Severity = checkup.Advice
		}
	}

	if n := len(found); n > 0 && n < len(ports) { // as 443 beside 80, or a range for FTP
		found = []Finding{advice("target-port", Fix{}, "%d of %d published ports have no listener", n, len(ports)).With(found[0].Cause)}
	}
	for _, r := range where(routes, func(r route.Route) bool { return r.Redirect == "" }) {
		check("route "+r.String(), r.Port, func(port uint16) Fix {
			return s.update("--route {}", fmt.Sprintf("%s:%d%s", r.Host, port, strings.TrimSuffix(r.Path, "/")))
		})
	}
	return found
}

func (c *cluster) listeners(t api.Task) (sockets []netip.AddrPort, _ error) {
	err := c.src.get(c.ctx, extraWait, checkup.Path+"/"+t.NodeID+"?container="+url.QueryEscape(orZero(t.Status.ContainerStatus).ContainerID), &sockets)
	return sockets, err
}

// unreachable is the finding for a task of which its node says so.
func (s *service) unreachable(t api.Task) Finding {
	fix := s.update("--route {}", need("ROUTE")).WithNote("ROUTE is HOST:PORT[/PATH], with the port on which the server listens. Or have it listen on 0.0.0.0 and the route's port.")
	if t.Status.State == swarm.TaskStateStarting {
		return problem("target-port", fix, "a task is not ready, because it has not opened the port of a route")
	}
	return problem("target-port", fix, "a task does not listen on the port of its route")
}

func (s *service) checkRoutes() (found []Finding) {
	if len(route.OfSpec(&s.Spec)) == 0 {
		return nil
	}
	for _, r := range where(s.routes(), func(r route.Status) bool { return r.ServiceID == s.ID }) {
		if r.MaintenanceOf != "" {
			fix := s.update("--route {}", r.Name+",maintenance=off").WithNote("That opens only this path. Or end the maintenance on the service that has the other route.")
			found = append(found, advice("maintenance", fix, "route %s shows the maintenance page, because %s is in maintenance", r.Name, r.MaintenanceOf))
		} else if r.Maintenance {
			found = append(found, advice("maintenance", s.update("--route {}", r.Name+",maintenance=off"), "route %s shows its maintenance page", r.Name))
		}
		for _, text := range r.Problems {
			fix := Fix{}.WithNote("Routes need ports 80 and 443 free on each node.")
			switch r.Codes[text] {
			case reason.RouteUnreachable: // checkListeners has that
				continue
			case reason.LevelTooLow: // The service is in order. The node has a condition of its own.
				found = append(found, advice("route", Fix{}, "route %s: %s", r.Name, text))
				continue
			case reason.RouteTaken:
				fix = s.update("--route-rm {}", r.Name).WithNote("Or remove it from the other service.")
			}
			found = append(found, problem("route", fix, "route %s: %s", r.Name, text))
		}
	}
	return append(found, s.checkEjected()...)
}

// UsesCertificate reports whether a certificate is for one of a service's routes.
func UsesCertificate(spec *swarm.ServiceSpec, c certificate.Status) bool {
	return slices.ContainsFunc(route.OfSpec(spec), func(r route.Route) bool {
		return c.Name == r.Host || slices.Contains(c.Hosts, r.Host) || slices.Contains(c.Hosts, route.Wildcard(r.Host))
	})
}
