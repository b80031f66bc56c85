package streams

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/containers"
	"skein/manager/api/console"
	"skein/runtime"
	"skein/runtime/errkind"
)

var errGone = errors.New("container was removed")

// ContainerAttach connects to the container's streams.
func (ss *Service) ContainerAttach(ctx context.Context, ref string, o dockerapi.AttachOptions, s dockerapi.Streams) error {
	c, err := ss.cfg.Containers.Find(ref)
	if err != nil {
		return err
	}
	attempts := c.Attempts()
	r := c.Record()
	if r.State.PausedByUser() {
		return errkind.Conflict("container %s is paused, unpause the container before attach", r.ID)
	}
	if _, err := ParseKeys(o.DetachKeys); err != nil {
		return err
	}
	if o.Logs {
		err := ss.readLogs(ctx, c, dockerapi.LogOptions{Stdout: o.Stdout, Stderr: o.Stderr, Tail: -1}, func(l dockerapi.LogLine) error {
			w := s.Stdout
			if l.Stderr {
				w = s.Stderr
			}
			_, err := w.Write(l.Line)
			return err
		})
		if err != nil {
			return err
		}
	}
	if !o.Stream {
		return nil
	}
	st := runtime.Streams{CloseStdin: r.Config.StdinOnce, MayPause: o.Receipt != nil}
	if o.Stdin && r.Config.OpenStdin {
		st.Stdin = s.Stdin
	}
	if o.Stdout {
		st.Stdout = s.Stdout
	}
	if o.Stderr {
		st.Stderr = s.Stderr
	}
	registered := func() {
		if o.Attached != nil {
			o.Attached()
		}
	}
	client := &attacher{created: make(chan struct{}), attached: make(chan struct{})}
	running := r.State.Active()
	if o.Receipt != nil && !running && !r.State.StartedAt.IsZero() { // A task has no next start to wait for.
		o.Receipt(console.Missed)
		return nil
	}
	if running {
		st.Attached = registered
	} else { // docker run attaches before it starts
		var ok bool
		if ok, err = ss.awaitCreated(ctx, c, client, &st, registered); !ok {
			if err == nil && o.Receipt != nil {
				o.Receipt(console.Missed)
			}
			return err
		}
	}
	ss.cfg.Events.EmitContainer(r, events.ActionAttach, nil)
	detached, err := ss.AttachProcess(ctx, r.ID, "", r.Config.Tty, o.DetachKeys, st)
	if detached {
		ss.cfg.Events.EmitContainer(r, events.ActionDetach, nil)
	}
	if !running {
		st.Attached() // also when it failed: start must not wait for it
	}
	if err != nil && !cerrdefs.IsNotFound(err) {
		return err
	}
	if !detached {
		awaitEnd(ctx, c, attempts)
		ss.cfg.AfterRun(ctx, r)
	}

	switch {
	case o.Receipt == nil:
	case detached:
		o.Receipt(console.Detached)
	case err == nil && hasStarted(ctx, c, attempts) && client.inTime.Load():
		o.Receipt(console.Whole)
	case ctx.Err() == nil:
		o.Receipt(console.Missed)
	}
	return nil
}

// hasStarted waits for the outcome of a container's first start. One that fails ends the streams too, and may be tried again without them.
func hasStarted(ctx context.Context, c *containers.Entry, attempts int) bool {
	for {
		_, _, removed, changed := c.Watch()
		isOver := removed || c.Attempts() > attempts
		if started := !c.Record().State.StartedAt.IsZero(); started || isOver {
			return started
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// endWait bounds awaitEnd, because streams can end while the process goes on.
const endWait = 2 * time.Second

// awaitEnd waits until the end of the run or its failed start is recorded: clients inspect the exit code as soon as the stream ends.
func awaitEnd(ctx context.Context, c *containers.Entry, attempts int) {
	ctx, cancel := context.WithTimeout(ctx, endWait)
	defer cancel()
	for {
		_, _, removed, changed := c.Watch()
		if removed || c.Attempts() > attempts {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// awaitCreated waits until the next run's process exists but has not executed yet; start goes on once st.Attached was called. registered
// is called as soon as the next start will wait.
func (ss *Service) awaitCreated(ctx context.Context, c *containers.Entry, a *attacher, st *runtime.Streams, registered func()) (bool, error) {
	st.Attached = sync.OnceFunc(func() { close(a.attached) })
	_, _, removed, _ := c.Watch()
	before := c.Attempts()
	ss.mu.Lock()
	ss.waiting[c] = append(ss.waiting[c], a)
	close(ss.arrived)
	ss.arrived = make(chan struct{})
	ss.mu.Unlock()
	defer func() {
		ss.mu.Lock()
		ss.waiting[c] = slices.DeleteFunc(ss.waiting[c], func(o *attacher) bool { return o == a })
		if len(ss.waiting[c]) == 0 {
			delete(ss.waiting, c)
		}
		ss.mu.Unlock()
	}()
	if removed {
		return false, errGone
	}
	registered()
	for {
		r, _, removed, changed := c.Watch()
		if removed || c.Attempts() > before { // the start failed
			st.Attached()
			return false, nil
		}
		if r.State.Active() { // it was started between the caller's look and ours
			st.Attached()
			return true, nil
		}
		select {
		case <-a.created:
			return true, nil
		case <-changed:
		case <-ctx.Done():
			st.Attached()
			return false, ctx.Err()
		}
	}
}

// attacher waits for a container to be created, and start waits for it to be attached.
type attacher struct {
	created, attached chan struct{}
	inTime            atomic.Bool // the start has waited until it was attached
}

// AwaitAttach returns when a client waits for the container's next start.
func (ss *Service) AwaitAttach(ctx context.Context, ref string) error {
	c, err := ss.cfg.Containers.Find(ref)
	if err != nil {
		return err
	}
	for {
		ss.mu.Lock()
		clients, arrived := len(ss.waiting[c]), ss.arrived
		ss.mu.Unlock()
		if clients > 0 {
			return nil
		}
		select {
		case <-arrived:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// attachWait bounds how long a start waits for a client that asked to attach first.
const attachWait = 5 * time.Second

// AwaitClients wakes the attachers of a created process and waits until they are connected.
func (ss *Service) AwaitClients(ctx context.Context, c *containers.Entry) {
	ss.mu.Lock()
	list := ss.waiting[c]
	delete(ss.waiting, c)
	ss.mu.Unlock()
	limit := time.NewTimer(attachWait)
	defer limit.Stop()
	for _, a := range list {
		close(a.created)
	}
	for _, a := range list {
		select {
		case <-a.attached:
			a.inTime.Store(true)
		case <-limit.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// ContainerResize sets the terminal's size.
func (ss *Service) ContainerResize(ctx context.Context, ref string, rows, cols uint16) error {
	c, err := ss.cfg.Containers.Find(ref)
	if err != nil {
		return err
	}
	r := c.Record()
	if !r.State.Active() {
		return errkind.Conflict("container %s is not running", r.ID)
	}
	return ss.cfg.Supervisor.Resize(ctx, r.ID, "", rows, cols)
}
