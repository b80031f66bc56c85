package tasks

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/manager/api/route"
	"skein/overlay/diag"
	"skein/overlay/netns"
	"skein/runtime/backoff"
)

const (
	// routeWait is how long a task may take to open the ports of its routes.
	routeWait = 5 * time.Minute
	// routeWaitListening is the same for one that is healthy or listens elsewhere, and so has most likely started. It counts from the last change
	// of its listeners: some servers open a port for management first.
	routeWaitListening = 30 * time.Second
	// routeQuiet passes before the wait is explained, which costs an entry of the managers' log.
	routeQuiet = 5 * time.Second
	// routeRecheck is the pause between looks at a running task that a route cannot reach.
	routeRecheck   = time.Second
	namedListeners = 4
)

// reach finds out whether the proxies can connect to a task. It reads the task's sockets and opens no connection, which the server would see.
type reach struct {
	table     *routeTable
	task      string
	expected  bool // the assignment says that the table has the task, or is about to
	listeners func(pid int) ([]diag.Socket, error)

	began, changed time.Time // the wait for readiness, and the last change of problem in it
	problem        string    // as last found
	reported       string
	open           []uint32 // the ports with which nothing was wrong
}

// await returns nil when all routes reach the task, when it has ended, or when the wait is over outside an update: a task that nothing would
// replace may be of use all the same, and may still open the port. Its error is a task.Unreachable or that of ctx.
func (w *reach) await(ctx context.Context, c Container) error {
	if w.began.IsZero() {
		w.began = time.Now()
	}
	polls := backoff.Doubling{First: readyPoll, Max: readyPollMax}
	for {
		r, removed, changed := c.Watch()
		if removed || !r.State.Active() {
			return nil // Wait reports it
		}
		if over, err := w.look(r); over || err != nil {
			return err
		}
		select {
		case <-time.After(polls.Next()):
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// look is one round of await.
func (w *reach) look(r record.Container) (over bool, _ error) {
	e, now := w.table.of(w.task), time.Now()
	if !e.listed {
		return !w.expected || now.Sub(w.began) >= readyWait, nil
	}
	service := e.service()
	if len(service.Routes) == 0 {
		return true, nil
	}
	listeners, _ := w.listeners(r.State.Pid) // a process that has just ended has none
	problem := unreachable(service.Routes, listeners)
	if problem == "" {
		w.open, w.reported = e.ports, ""
		return true, nil
	}
	if problem != w.problem {
		w.problem, w.changed = problem, now
	}
	var grace time.Duration
	if h := r.Config.Healthcheck; h != nil && r.HealthCheck() == nil { // a check that has passed has ended its start period
		grace = h.StartPeriod
	}
	started := len(listeners) > 0 || r.HealthCheck() != nil
	late := now.Sub(w.began) >= max(grace, routeWait) || started && now.Sub(w.began) >= grace && now.Sub(w.changed) >= routeWaitListening
	switch {
	case late && service.Updating:
		return true, task.Unreachable{Why: problem, Final: true}
	case late:
		w.reported = ""
		return true, nil
	case problem != w.reported && now.Sub(w.began) >= routeQuiet:
		w.reported = problem
		return false, task.Unreachable{Why: problem, AwaitedPort: firstClosedPort(service.Routes, listeners)}
	}
	return false, nil
}

// recheck looks at a running task whose ports have changed, or were not open. It returns a task.Unreachable, or an empty task.Notice when that
// is over. again says when to call it next, if the ports stay.
func (w *reach) recheck(r record.Container) (again <-chan time.Time, notice error) {
	e := w.table.of(w.task)
	if w.reported == "" && slices.Equal(e.ports, w.open) {
		return nil, nil
	}
	listeners, err := w.listeners(r.State.Pid)
	if err != nil {
		return time.After(routeRecheck), nil
	}
	problem, before := unreachable(e.service().Routes, listeners), w.reported
	w.reported, w.open = problem, nil
	switch {
	case problem == "":
		if w.open = e.ports; before == "" {
			return nil, nil
		}
		return nil, task.Notice{}
	case problem != before:
		return nil, task.Unreachable{Why: problem}
	}
	return time.After(routeRecheck), nil
}

// tcpListeners lists those of a container's own processes.
func tcpListeners(pid int) ([]diag.Socket, error) {
	ns, err := diag.Of(pid)
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	list, err := ns.TCP(diag.Listen)
	return slices.DeleteFunc(list, func(s diag.Socket) bool { return s.Local.Addr() == netip.MustParseAddr(netns.Resolver) }), err
}

// unreachable explains the first route that leads to none of the listeners; empty if there is none. Proxies connect by IPv4.
func unreachable(routes []route.Route, listeners []diag.Socket) string {
	takes := func(s diag.Socket) bool { return !s.Local.Addr().IsLoopback() && !s.V6Only }
	slices.SortFunc(listeners, func(a, b diag.Socket) int { return a.Local.Compare(b.Local) })
	for _, r := range routes {
		onPort := func(s diag.Socket) bool { return s.Local.Port() == r.Port }
		if slices.ContainsFunc(listeners, func(s diag.Socket) bool { return onPort(s) && takes(s) }) {
			continue
		}
		var ports, others []string
		for _, s := range listeners {
			if port := fmt.Sprint(s.Local.Port()); !takes(s) {
				others = append(others, s.Local.String())
			} else if !slices.Contains(ports, port) {
				ports = append(ports, port)
			}
		}
		text := fmt.Sprintf("route %s leads to port %d, but the task listens on ", r, r.Port)
		switch i := slices.IndexFunc(listeners, onPort); {
		case i >= 0:
			return text + fmt.Sprintf("%s only: have the server listen on 0.0.0.0:%d", listeners[i].Local, r.Port)
		case len(ports) > 0:
			return text + fmt.Sprintf("port %s: set the route's port, as in %s:%s%s", some(ports), r.Host, ports[0], strings.TrimSuffix(r.Path, "/"))
		case len(others) > 0:
			return text + fmt.Sprintf("%s only: have the server listen on 0.0.0.0:%d", some(others), r.Port)
		}
		return text + fmt.Sprintf("no port: have the server listen on 0.0.0.0:%d; a slow one needs a health check with a start period", r.Port)
	}
	return ""
}

// firstClosedPort returns the port of the route that unreachable explains.
func firstClosedPort(routes []route.Route, listeners []diag.Socket) string {
	for _, r := range routes {
		if unreachable([]route.Route{r}, listeners) != "" {
			return fmt.Sprint(r.Port)
		}
	}
	return ""
}

func some(list []string) string {
	if len(list) > namedListeners {
		list = append(list[:namedListeners:namedListeners], "…")
	}
	return strings.Join(list, ", ")
}
