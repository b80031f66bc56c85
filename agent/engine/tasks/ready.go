package tasks

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/health"
	"skein/agent/engine/record"
	"skein/overlay/diag"
	"skein/runtime/backoff"
	"skein/runtime/reason"
)

const (
	readyWait    = 10 * time.Second      // how long a task may take to listen before it is called running all the same
	readyPoll    = 20 * time.Millisecond // the kernel announces no LISTEN; grows to readyPollMax
	readyPollMax = 200 * time.Millisecond
)

// port is one that a task's process is to listen on.
type port struct {
	protocol string
	number   uint16
}

// Ready waits until the task can serve.
func (t *controller) Ready(ctx context.Context) (string, error) {
	c, err := t.mustContainer()
	if err != nil {
		return "", err
	}
	r, _, _ := c.Watch()
	checked := r.HealthCheck() != nil
	if checked {
		err = t.awaitHealthy(ctx, c)
	}
	if err == nil {
		err = t.reach.await(ctx, c)
	}
	if err != nil || checked {
		return "", err
	}
	want := map[port]bool{}
	for _, p := range t.a.Ports {
		if p.Protocol != "sctp" { // whose listeners the kernel does not list
			want[port{p.Protocol, uint16(p.Target)}] = true
		}
	}
	if len(want) == 0 {
		return "", nil
	}
	limit := time.NewTimer(readyWait)
	defer limit.Stop()
	polls := backoff.Doubling{First: readyPoll, Max: readyPollMax}
	for {
		r, _, changed := c.Watch()
		if !r.State.Active() {
			return "", nil // Wait reports it
		}
		have := listening(r.State.Pid, want)
		if len(have) == len(want) {
			return "", nil
		}
		select {
		case <-time.After(polls.Next()):
		case <-changed:
		case <-limit.C:
			return fmt.Sprintf("nothing listens on %s after %v: the target port is another, or the process does not listen", silent(want, have), readyWait), nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

// listening reports which of the ports have a listener in the network namespace of pid. UDP ports count when they are bound. A process
// that has ended has none.
func listening(pid int, ports map[port]bool) map[port]bool {
	out := map[port]bool{}
	ns, err := diag.Of(pid)
	if err != nil {
		return out
	}
	defer ns.Close()
	note := func(proto string, list []diag.Socket, err error) {
		for _, s := range list {
			if k := (port{proto, s.Local.Port()}); err == nil && ports[k] {
				out[k] = true
			}
		}
	}
	tcp, err := ns.TCP(diag.Listen)
	note("tcp", tcp, err)
	udp, err := ns.UDP(diag.Closed)
	note("udp", udp, err)
	return out
}

// silent names the ports that nothing listens on.
func silent(want, have map[port]bool) string {
	var out []string
	for p := range want {
		if !have[p] {
			out = append(out, fmt.Sprintf("port %d/%s", p.number, p.protocol))
		}
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

func (t *controller) awaitHealthy(ctx context.Context, c Container) error {
	for {
		r, removed, changed := c.Watch()
		if removed || !r.State.Active() {
			return nil // Wait reports it
		}
		if h := c.Health(); h != nil {
			switch h.Status {
			case container.Healthy:
				return nil
			case container.Unhealthy:
				return sickness(r, h).Mark(fmt.Errorf("task: unhealthy container: %s", lastProbe(h)))
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sickness tells from the last probe how a health check has failed.
func sickness(r record.Container, h *container.Health) reason.Code {
	if len(h.Log) == 0 {
		return reason.Unhealthy
	}
	switch last := h.Log[len(h.Log)-1]; {
	case last.ExitCode < 0 && last.End.Sub(last.Start) >= health.Timeout(r.HealthCheck()):
		return reason.ProbeTimeout
	case last.ExitCode < 0, last.ExitCode == 126, last.ExitCode == 127:
		return reason.ProbeNotRun
	}
	return reason.Unhealthy
}

func lastProbe(h *container.Health) string {
	if len(h.Log) == 0 {
		return "no probe answered"
	}
	l := h.Log[len(h.Log)-1]
	return fmt.Sprintf("last probe exited with %d: %s", l.ExitCode, strings.TrimSpace(l.Output))
}
