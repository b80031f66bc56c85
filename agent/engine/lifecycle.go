package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"syscall"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/containers"
	"skein/agent/engine/execs"
	"skein/agent/engine/files"
	"skein/agent/engine/health"
	"skein/agent/engine/kernel"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/agent/task"
	"skein/overlay/diag"
	"skein/runtime"
	"skein/runtime/errkind"
	"skein/runtime/image"
	"skein/runtime/image/lazysnap"
)

const (
	defaultStopTimeout = 10 * time.Second // docker's
	killWait           = 10 * time.Second // after SIGKILL: longer means an unkillable process
	restartDelayFirst  = 100 * time.Millisecond
	restartDelayMax    = time.Minute
	tryAgainFirst      = 100 * time.Millisecond // after a clean-up that failed
	tryAgainMax        = time.Minute
	restartReset       = 10 * time.Second // a run this long starts the back-off anew
)

// ContainerStart starts a created or ended container.
func (e *Engine) ContainerStart(ctx context.Context, ref string) error {
	c, err := e.containers.Acquire(ref)
	if err != nil {
		return err
	}
	defer c.Op.Unlock()
	r := c.Record()
	if r.State.Status == container.StatePaused {
		return errkind.Conflict("cannot start a paused container, try unpause instead")
	}
	if r.State.Active() {
		return dockerapi.ErrNotModified
	}
	if r.Task != "" && !r.State.StartedAt.IsZero() {
		return errTaskEnded(r)
	}
	if r.Damage != "" {
		return errkind.Conflict("%s", r.Damage)
	}
	if r.State.StoppedByUser || r.State.RestartCount != 0 || r.State.Backoff != 0 {
		if err := c.Update(func(r *record.Container) { r.State.StoppedByUser, r.State.RestartCount, r.State.Backoff = false, 0, 0 }); err != nil {
			e.startFailed(ctx, c, err)
			return err
		}
	}
	return e.start(ctx, c)
}

// errTaskEnded refuses a second run of a task: its addresses and secrets are given up, and its replacement would run beside it.
func errTaskEnded(r record.Container) error {
	err := errkind.Conflict("container %s is a task of a service, which starts it once: use \"docker service update --force\" for new tasks", r.Name)
	return task.Fatal{Err: err}
}

// start prepares root filesystem, sandbox and process, and executes it. The caller holds c.Op.
func (e *Engine) start(ctx context.Context, c *containers.Entry) error {
	err := e.clean(ctx, c)
	r := c.Record()
	if err == nil && !r.State.Active() {
		err = e.launch(ctx, c, r)
	}
	if err != nil {
		e.startFailed(ctx, c, err)
	}
	return err
}

// startFailed removes at once what was half made. The container stays, with the reason, unless it was to go at its end: then somebody may
// wait for that. The caller holds c.Op.
func (e *Engine) startFailed(ctx context.Context, c *containers.Entry, reason error) {
	e.markFailed(c, reason)
	ctx = context.WithoutCancel(ctx)
	r := c.Record()
	var err error
	again := e.cleanUp
	if r.HostConfig.AutoRemove {
		again = e.followUp
		err = e.remove(ctx, c, removal{volumes: true}) // needs no space on a full disk, unlike a record
	} else {
		err = e.clean(ctx, c)
	}
	if err != nil {
		e.log.Warn("cleaning up after a failed start", "container", r.Name, "err", err)
		e.retryLater(c, 0, again)
	}
}

// prepareRootAndNetwork makes root filesystem and network at the same time: the one writes to disk, the other waits for the kernel.
func (e *Engine) prepareRootAndNetwork(ctx context.Context, c *containers.Entry, r record.Container, img image.Image) (rootfs []runtime.Mount, netns string, err error) {
	connected := make(chan struct{})
	if r.Task != "" { // many start at once, and wait in turn for their networks
		ctx = lazysnap.NeededAt(ctx, connected)
	}
	var both errgroup.Group
	both.Go(func() (err error) {
		if rootfs, err = e.cfg.Images.Prepare(ctx, r.ID, img); err != nil {
			err = fmt.Errorf("root filesystem: %w", err)
		}
		return err
	})
	netns, err = e.Networks.SetUp(ctx, c)
	close(connected)
	if err != nil {
		err = fmt.Errorf("network: %w", err)
	}
	return rootfs, netns, errors.Join(err, both.Wait())
}

func (e *Engine) launch(ctx context.Context, c *containers.Entry, r record.Container) error {
	img, err := e.cfg.Images.Get(ctx, r.Image)
	if err != nil {
		return fmt.Errorf("start container %s: its image: %w", r.Name, err)
	}
	if !r.State.StartedAt.IsZero() {
		if _, err := e.cfg.Images.Mounts(ctx, r.ID); cerrdefs.IsNotFound(err) {
			return errkind.Conflict("start container %s: the files that it wrote are gone: its image store was damaged and replaced, see \"docker info\". Remove the container and create it again", r.Name)
		}
	}
	rootfs, netns, err := e.prepareRootAndNetwork(ctx, c, r, img)
	if err != nil {
		return fmt.Errorf("start container %s: %w", r.Name, err)
	}
	r = c.Record()
	if err := e.Networks.WriteFiles(r); err != nil {
		return fmt.Errorf("start container %s: %w", r.Name, err)
	}
	defer e.Volumes.LockStart(r)()
	defer e.Volumes.Release(c) // from here on its record says whether it runs
	if err := e.Volumes.TakeOverCache(ctx, c, rootfs); err != nil {
		return fmt.Errorf("start container %s: %w", r.Name, err)
	}
	if err := e.Volumes.PrepareStart(ctx, c, rootfs); err != nil {
		return fmt.Errorf("start container %s: %w", r.Name, err)
	}
	cfg, err := e.runtimeConfig(r, rootfs, netns)
	if err != nil {
		return err
	}
	follow, err := e.logShipper.Open(ctx, c)
	if err != nil {
		return fmt.Errorf("start container %s: %w", r.Name, err)
	}
	defer follow(e.background)
	var saved errgroup.Group
	if r.Task == "" { // a task's addresses are on the disk since it was created
		saved.Go(func() error { return c.Update(func(*record.Container) {}) })
	}
	if err := cmp.Or(createProcess(ctx, e.cfg, r, cfg), saved.Wait()); err != nil {
		return fmt.Errorf("start container %s: %w", r.Name, err)
	}
	started := e.Memory.BeforeStart(ctx, r)
	defer started()
	e.streams.AwaitClients(ctx, c)
	begun := time.Now().UTC() // before the process can end: the order of the two tells an old run's end from this one's
	if err := cmp.Or(e.Leases.Admit(ctx, r.ID, volumeNames(r)), ctx.Err()); err != nil {
		return fmt.Errorf("start container %s: %w", r.Name, err)
	}
	// From here on the caller's change of mind comes too late: a start that is not waited for may succeed all the same.
	ctx = context.WithoutCancel(ctx)
	pid, err := e.cfg.Supervisor.Start(ctx, r.ID)
	if cerrdefs.IsUnavailable(err) {
		var done bool
		if pid, done = e.startedAnyway(ctx, r.ID); !done {
			return fmt.Errorf("start container %s: %w", r.Name, err)
		}
	} else if err != nil {
		code := 126
		if st, serr := e.cfg.Supervisor.State(ctx, r.ID); serr == nil && st.Status == runtime.Stopped && st.Exit.Code > 0 {
			code = st.Exit.Code
		}
		err = files.ExplainMissingCommand(cfg, err)
		return errkind.NotExecuted{Code: code, Text: execs.Reason(err, r.ID, ""), Err: err}
	}
	if err := e.markStarted(ctx, c, pid, begun); err != nil {
		// A run that no record knows would be nobody's: its end is journaled, and handleExit cleans up.
		if kerr := e.signal(context.WithoutCancel(ctx), c, unix.SIGKILL); kerr != nil {
			e.log.Error("kill a container whose start could not be recorded", "container", r.Name, "err", kerr)
		}
		return err
	}
	return nil
}

// startedAnyway asks the next supervisor whether a start took place whose answer was lost with the last one.
func (e *Engine) startedAnyway(ctx context.Context, id string) (pid int, done bool) {
	st, err := e.cfg.Supervisor.State(ctx, id)
	return st.Pid, err == nil && st.Status != runtime.Created && !st.StartedAt.IsZero() && st.Exit.Err == ""
}

// markStarted records the run, and its end if it is over already.
func (e *Engine) markStarted(ctx context.Context, c *containers.Entry, pid int, begun time.Time) error {
	early, err := c.BeginRun(func(r *record.Container) {
		r.State.Status, r.State.Pid, r.State.StartedAt = container.StateRunning, pid, begun
		r.State.FinishedAt, r.State.ExitCode, r.State.OOMKilled, r.State.Error = time.Time{}, 0, false, ""
		r.State.StopSignaledAt = time.Time{}
	})
	if err != nil {
		return err
	}
	e.Bus.EmitContainer(c.Record(), events.ActionStart, nil)
	e.startHealth(c)
	if !early {
		return nil
	}
	// Its end may have been journaled before the record said "running", when handleExit had nothing to end.
	if st, err := e.cfg.Supervisor.State(ctx, c.Record().ID); err == nil && st.Status == runtime.Stopped {
		e.ended(c, st.Exit)
	}
	return nil
}

// stopRequest says how to stop a container.
type stopRequest struct {
	dockerapi.StopOptions
	// signalsOnce makes all such requests for a run share one signal and one grace period, also those of a later daemon.
	signalsOnce bool
}

// ContainerStop sends the stop signal, waits, and kills.
func (e *Engine) ContainerStop(ctx context.Context, ref string, o dockerapi.StopOptions) error {
	return e.stopContainer(ctx, ref, stopRequest{StopOptions: o})
}

// StopTask is ContainerStop for the node's own stop of a task. If an earlier call has sent the signal, it only waits for the rest of
// the grace period: many workers take a second signal as the order to drop their job.
func (e *Engine) StopTask(ctx context.Context, containerID string) error {
	return e.stopContainer(ctx, containerID, stopRequest{signalsOnce: true})
}

func (e *Engine) stopContainer(ctx context.Context, ref string, o stopRequest) error {
	c, err := e.containers.Acquire(ref)
	if err != nil {
		return err
	}
	defer e.Volumes.ReportFirstFiles(ctx, c.Record()) // after the unlock
	defer c.Op.Unlock()
	ctx, done := e.untilShutdown(ctx)
	defer done()
	r := c.Record()
	e.markStopped(c)
	if !r.State.Active() {
		if r.State.Status == container.StateRestarting {
			return nil
		}
		return dockerapi.ErrNotModified
	}
	if err := e.stop(ctx, c, o); err != nil {
		return err
	}
	e.Bus.EmitContainer(r, events.ActionStop, nil)
	return nil
}

// untilShutdown is a context for what a client's going away must not leave half done; it ends with the daemon.
func (e *Engine) untilShutdown(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	if e.background == nil {
		return ctx, cancel
	}
	stop := context.AfterFunc(e.background, cancel)
	return ctx, func() { stop(); cancel() }
}

// stop ends the container's process. The caller holds c.Op.
func (e *Engine) stop(ctx context.Context, c *containers.Entry, o stopRequest) error {
	r := c.Record()
	n, err := spec.ParseSignal(cmp.Or(o.Signal, r.Config.StopSignal))
	if err != nil {
		return err
	}
	if n == 0 {
		n = unix.SIGTERM
	}
	timeout := defaultStopTimeout
	if r.Config.StopTimeout != nil {
		timeout = time.Duration(*r.Config.StopTimeout) * time.Second
	}
	if o.Timeout != nil {
		timeout = time.Duration(*o.Timeout) * time.Second
	}
	if r.State.Status == container.StatePaused {
		if err := e.thaw(ctx, c); err != nil {
			return err
		}
	}
	if timeout != 0 {
		if err := e.sendStopSignal(ctx, c, n, o.signalsOnce); err != nil {
			return err
		}
		if o.signalsOnce {
			timeout = c.Record().State.GraceLeft(timeout, time.Now())
		}
		if c.AwaitEnd(ctx, timeout) {
			return e.clean(ctx, c)
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := e.signal(ctx, c, unix.SIGKILL); err != nil {
		return err
	}
	if !c.AwaitEnd(ctx, killWait) {
		return fmt.Errorf("cannot stop container %s: its process %d did not end within %v of SIGKILL: it is stuck in the kernel", r.Name, r.State.Pid, killWait)
	}
	return e.clean(ctx, c)
}

// sendStopSignal sends n. With once it records that, and sends nothing if it is recorded already.
func (e *Engine) sendStopSignal(ctx context.Context, c *containers.Entry, n syscall.Signal, once bool) error {
	r := c.Record()
	if once && !r.State.StopSignaledAt.IsZero() {
		return nil
	}

	if err := e.signal(ctx, c, n); err != nil {
		return err
	}
	sent := time.Now() // Its monotonic reading lasts as long as this daemon.
	e.Bus.EmitContainer(r, events.ActionKill, map[string]string{"signal": strconv.Itoa(int(n))})

	// The record follows the signal. A crash in between then costs a second signal, and not a kill without any.
	if once {
		e.updateAnyway(c, func(r *record.Container) { r.State.StopSignaledAt = sent })
	}
	return nil
}

// thaw lets a paused container's processes run, so that signals reach them.
func (e *Engine) thaw(ctx context.Context, c *containers.Entry) error {
	r := c.Record()
	if err := e.cfg.Supervisor.Resume(ctx, r.ID); err != nil && !cerrdefs.IsNotFound(err) && !cerrdefs.IsFailedPrecondition(err) {
		return fmt.Errorf("unpause container %s: %w", r.Name, err)
	}
	e.updateAnyway(c, func(r *record.Container) {
		if r.State.Status == container.StatePaused {
			r.State.Status = container.StateRunning
		}
	})
	return nil
}

// signal sends n; a process that is already gone is no error.
func (e *Engine) signal(ctx context.Context, c *containers.Entry, n syscall.Signal) error {
	r := c.Record()
	err := e.cfg.Supervisor.Signal(ctx, r.ID, int(n))
	if err != nil && !cerrdefs.IsNotFound(err) && !cerrdefs.IsFailedPrecondition(err) {
		return fmt.Errorf("signal container %s: %w", r.Name, err)
	}
	return nil
}

// ContainerRestart stops a running container and starts it. That of a task is only stopped: its service starts the next one.
func (e *Engine) ContainerRestart(ctx context.Context, ref string, o dockerapi.StopOptions) error {
	c, err := e.containers.Acquire(ref)
	if err != nil {
		return err
	}
	defer e.Volumes.ReportFirstFiles(ctx, c.Record()) // after the unlock
	defer c.Op.Unlock()
	ctx, done := e.untilShutdown(ctx)
	defer done()
	if r := c.Record(); r.Task != "" {
		if !r.State.Active() {
			return errTaskEnded(r)
		}
		e.markStopped(c)
		return e.stop(ctx, c, stopRequest{StopOptions: o})
	}
	if before := c.Record().State; before.Active() {
		// Without a disk that takes writes it could not start again, so it is left running.
		stopped := func(r *record.Container) { r.State.StoppedByUser = true }
		undo := func(r *record.Container) { r.State.StoppedByUser = before.StoppedByUser }
		if err := c.Commit(stopped, undo); err != nil {
			return err
		}
		if err := e.stop(ctx, c, stopRequest{StopOptions: o}); err != nil {
			return err
		}
	}
	if err := c.Update(func(r *record.Container) { r.State.StoppedByUser = false }); err != nil {
		return err
	}
	if err := e.start(ctx, c); err != nil {
		return err
	}
	e.Bus.EmitContainer(c.Record(), events.ActionRestart, nil)
	return nil
}

// ContainerKill sends a signal, SIGKILL by default.
func (e *Engine) ContainerKill(ctx context.Context, ref, signal string) error {
	c, err := e.containers.Find(ref)
	if err != nil {
		return err
	}
	n, err := spec.ParseSignal(cmp.Or(signal, "KILL"))
	if err != nil {
		return err
	}
	r := c.Record()
	if r.State.Status == container.StateRestarting {
		e.markStopped(c)
		return nil
	}
	if !r.State.Active() {
		return errkind.Conflict("cannot kill container: %s: container %s is not running", ref, r.ID)
	}
	if stop, _ := spec.ParseSignal(r.Config.StopSignal); n == unix.SIGKILL || n == stop || stop == 0 && n == unix.SIGTERM {
		e.markStopped(c)
	}
	if err := e.signal(ctx, c, n); err != nil {
		return err
	}
	if n == unix.SIGKILL && r.State.Status == container.StatePaused { // a frozen process does not die
		if err := e.thaw(ctx, c); err != nil {
			return err
		}
	}
	e.Bus.EmitContainer(r, events.ActionKill, map[string]string{"signal": strconv.Itoa(int(n))})
	if n != unix.SIGKILL {
		return nil
	}

	if !c.AwaitEnd(ctx, killWait) {
		return fmt.Errorf("container %s did not end within %v of SIGKILL", r.Name, killWait)
	}
	e.Volumes.ReportFirstFiles(ctx, r)
	return nil
}

// ContainerPause freezes the container's processes.
func (e *Engine) ContainerPause(ctx context.Context, ref string) error {
	return e.freeze(ctx, ref, container.StateRunning, container.StatePaused, e.cfg.Supervisor.Pause, events.ActionPause)
}

// ContainerUnpause thaws them.
func (e *Engine) ContainerUnpause(ctx context.Context, ref string) error {
	return e.freeze(ctx, ref, container.StatePaused, container.StateRunning, e.cfg.Supervisor.Resume, events.ActionUnPause)
}

func (e *Engine) freeze(ctx context.Context, ref string, from, to container.ContainerState, do func(context.Context, string) error, action events.Action) error {
	c, err := e.containers.Acquire(ref)
	if err != nil {
		return err
	}
	defer c.Op.Unlock()
	r := c.Record()
	if r.State.Status != from {
		if from == container.StateRunning && r.State.Status == container.StatePaused {
			return errkind.Conflict("Container %s is already paused", r.ID)
		}
		return errkind.Conflict("Container %s is not %s", r.ID, from)
	}
	if r.State.Held { // whatever follows is no longer that pause
		if err := c.Update(func(r *record.Container) { r.State.Held = false }); err != nil {
			return err
		}
	}
	if err := do(ctx, r.ID); cerrdefs.IsFailedPrecondition(err) { // it has just ended, and the record does not say so yet
		return errkind.Conflict("Container %s is not %s", r.ID, from)
	} else if err != nil {
		return err
	}
	done := func(r *record.Container) {
		if r.State.Active() {
			r.State.Status = to
		}
	}
	if c.Record().State.Held { // the app would stand still for the write
		c.Note(done)
	} else if err := c.Update(done); err != nil {
		return err
	}
	e.Bus.EmitContainer(r, action, nil)
	return nil
}

// startHealth begins probing the current run.
func (e *Engine) startHealth(c *containers.Entry) {
	r := c.Record()
	if r.HealthCheck() == nil {
		return
	}
	m, run := health.New(e.background, health.Config{
		Container: r, Prober: e.execs, Listens: func() bool { return diag.Listens(r.State.Pid) },
		Paused: func() bool { return c.Record().State.Status == container.StatePaused },
		Changed: func(status container.HealthStatus) {
			e.Bus.EmitContainer(r, events.Action("health_status: "+string(status)), nil)
			_ = c.Update(func(*record.Container) {}) // wakes the watchers
		},
		StreakChanged: func() { c.Note(func(*record.Container) {}) },
		ListensItself: func() bool { return listensItself(r) },
		FirstStartEnded: func() {
			// If the write fails, a new daemon at worst grants the rest of the period.
			_ = c.Update(func(r *record.Container) { r.FirstStartPeriod = 0 })
		},
		ShortageExcuses: func(probeStart time.Time) bool { return e.Memory.ExcusesProbe(r, probeStart) },
	})
	c.SetHealth(m)
	e.work.Go(run)
}

// listensItself reports whether a process of the container has a TCP port open beyond loopback.
func listensItself(r record.Container) bool {
	if r.HostConfig.NetworkMode.IsHost() {
		return diag.HoldsListener(r.State.Pid, kernel.ContainerProcesses(r.ID, r.State.Pid))
	}
	return diag.Listens(r.State.Pid)
}
