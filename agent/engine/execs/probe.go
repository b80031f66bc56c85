package execs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/record"
	"skein/runtime"
)

// probeOutputBytes bounds the output that is kept of one probe.
const probeOutputBytes = 4096

// Probe runs a health check's command once, and kills it after timeout. A pause that the daemon holds does not count against the check.
func (xs *Runner) Probe(ctx context.Context, r record.Container, cmd []string, timeout time.Duration) *container.HealthcheckResult {
	res := &container.HealthcheckResult{Start: time.Now()}
	defer func() { res.End = time.Now() }()
	x := &execEntry{id: record.NewID(), container: r.ID, done: make(chan struct{}), started: true, running: true,
		req: container.ExecCreateRequest{Cmd: cmd}}
	xs.table.mu.Lock()
	xs.table.m[x.id] = x
	xs.table.mu.Unlock()
	defer func() {
		xs.table.mu.Lock()
		delete(xs.table.m, x.id)
		xs.table.mu.Unlock()
	}()
	xs.emitExec(r, events.ActionExecCreate, x, true, nil)
	var p runtime.Process
	c, err := xs.cfg.Containers.Find(r.ID)
	if err == nil {
		p, err = xs.execProcess(ctx, r, x)
	}
	if err == nil {
		_, err = xs.execAfterPause(ctx, c, p)
	}
	if err != nil {
		res.ExitCode, res.Output = -1, "OCI runtime exec failed: exec failed: unable to start container process: "+Reason(err, r.ID, x.id)
		return res
	}
	xs.emitExec(r, events.ActionExecStart, x, true, nil)
	limit, cancel := withRunningTimeout(ctx, c, timeout)
	defer cancel()
	out := &cappedBuffer{}
	_ = xs.cfg.Supervisor.Attach(limit, r.ID, x.id, runtime.Streams{Stdout: out, Stderr: out}) // its end is what counts
	select {
	case <-x.done:
		res.ExitCode, res.Output = x.exit, out.String()
	case <-limit.Done():
		_ = xs.cfg.Supervisor.SignalExec(ctx, r.ID, x.id, 9)
		res.ExitCode = -1
		if errors.Is(context.Cause(limit), context.DeadlineExceeded) {
			res.Output = fmt.Sprintf("Health check exceeded timeout (%v)", timeout)
			if said := out.String(); said != "" {
				res.Output += ": " + said
			}
		}
	}
	return res
}

// cappedBuffer keeps the first bytes and swallows the rest.
type cappedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (c *cappedBuffer) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if free := probeOutputBytes - c.b.Len(); free > 0 {
		c.b.Write(p[:min(free, len(p))])
	}
	return len(p), nil
}

func (c *cappedBuffer) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.b.String()
}
