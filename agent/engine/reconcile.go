package engine

import (
	"context"
	"errors"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/engine/snapshots"
	"skein/runtime"
	"skein/runtime/errkind"
)

// reconcile compares the records with processes, sandboxes and snapshots, mends records, and removes what has none. Running
// containers are adopted as they are.
func (e *Engine) reconcile(ctx context.Context) error {
	e.nets.SetUp(ctx)
	states, err := e.cfg.Supervisor.List(ctx)
	if err != nil {
		return err
	}
	ids, err := e.cfg.Images.Snapshots(ctx)
	if err != nil {
		return err
	}
	for _, s := range states {
		ids = append(ids, s.ID)
	}
	e.containers.AddLost(ids)
	alive := map[string]runtime.State{}
	for _, s := range states {
		alive[s.ID] = s
		if e.containers.ByID(s.ID) == nil {
			e.removeOrphan(ctx, s)
		}
	}
	for _, c := range e.containers.All() {
		e.adopt(ctx, c, alive)
		e.identifyJoins(c)
	}
	e.Volumes.UnmountIdle()
	e.Volumes.SettleAll()
	return e.removeLeftovers(ctx)
}

// adopt makes one record agree with the supervisor's word.
func (e *Engine) adopt(ctx context.Context, c *containers.Entry, alive map[string]runtime.State) {
	r := c.Record()
	e.nets.Adopt(r)
	st, known := alive[r.ID]
	running := known && (st.Status == runtime.Running || st.Status == runtime.Paused)
	switch {
	case running:
		e.adoptRunning(ctx, c, r, st)
	case r.Damage != "": // its state was not on the disk
	case r.State.Active() && known && st.Status == runtime.Stopped:
		e.markEndedWithoutDaemon(c, st.Exit)
	case r.State.Active():
		e.markEnded(c, runtime.Exit{Code: runtime.UnknownExit})
	case known && st.Status == runtime.Stopped && !st.StartedAt.IsZero() && r.State.StartedAt.Before(st.CreatedAt):
		e.markMissed(c, st)
	case known: // crashed between create and start, or before the clean-up
		if err := c.Update(func(r *record.Container) { r.State.Clean = false }); err != nil {
			e.log.Error("adopt container", "container", r.Name, "err", err)
		}
	}
}

func (e *Engine) adoptRunning(ctx context.Context, c *containers.Entry, r record.Container, st runtime.State) {
	if r.HostConfig.NetworkMode != "host" && r.Sandbox.ID != "" {
		if _, err := e.cfg.Network.AddSandbox(ctx, r.Sandbox); err != nil {
			e.log.Error("repair the network of a running container", "container", r.Name, "err", err)
		}
	}
	if r.State.Held && st.Status == runtime.Paused { // the supervisor is too old to end a hold, or has not yet
		err := e.cfg.Supervisor.Resume(ctx, r.ID)
		if err == nil || cerrdefs.IsFailedPrecondition(err) {
			st.Status = runtime.Running
		} else {
			e.log.Error("unpause a container that the last daemon had paused", "container", r.Name, "err", err)
		}
	}
	err := c.Update(func(r *record.Container) {
		r.State.Held = r.State.Held && st.Status == runtime.Paused
		r.State.Pid, r.State.Clean = st.Pid, false
		if !r.State.Active() {
			r.State.StartedAt, r.State.FinishedAt, r.State.ExitCode = st.StartedAt, st.FinishedAt, 0
		}
		r.State.Status = container.StateRunning
		if st.Status == runtime.Paused {
			r.State.Status = container.StatePaused
		}
	})
	if err != nil {
		e.log.Error("adopt container", "container", r.Name, "err", err)
	}
	e.startHealth(c)
}

// markMissed records a run, from start to end, whose start the last daemon did not live to record.
func (e *Engine) markMissed(c *containers.Entry, st runtime.State) {
	if st.Exit.Err != "" {
		c.Note(func(r *record.Container) { r.State.Clean = false })
		e.markFailed(c, errkind.NotExecuted{Code: st.Exit.Code, Text: st.Exit.Err, Err: errors.New(st.Exit.Err)})
		return
	}
	err := c.Update(func(r *record.Container) {
		r.State.Status, r.State.StartedAt, r.State.Clean = container.StateRunning, st.StartedAt, false
		r.State.FinishedAt, r.State.ExitCode, r.State.OOMKilled, r.State.Error = time.Time{}, 0, false, ""
	})
	if err != nil {
		e.log.Error("record a run", "container", c.Record().Name, "err", err)
	}
	e.markEndedWithoutDaemon(c, st.Exit)
}

func (e *Engine) removeOrphan(ctx context.Context, s runtime.State) {
	e.log.Warn("removing a container without a record", "id", s.ID, "status", s.Status)
	if s.Status == runtime.Running || s.Status == runtime.Paused {
		if err := e.cfg.Supervisor.Signal(ctx, s.ID, 9); err != nil && !cerrdefs.IsNotFound(err) && !cerrdefs.IsFailedPrecondition(err) {
			e.log.Error("kill orphan", "id", s.ID, "err", err)
		}
		after := e.lastEvent // Run moves it on, perhaps past this end
		e.work.Go(func() {   // its end comes with the journal; nobody else knows it
			ch, err := e.cfg.Supervisor.Events(e.background, after)
			if err != nil {
				return
			}
			for ev := range ch {
				if ev.ContainerID == s.ID && ev.ExecID == "" {
					break
				}
			}
			if err := e.cfg.Supervisor.Delete(context.WithoutCancel(ctx), s.ID); err != nil && !cerrdefs.IsNotFound(err) {
				e.log.Error("delete orphan", "id", s.ID, "err", err)
			}
		})
		return
	}
	if err := e.cfg.Supervisor.Delete(ctx, s.ID); err != nil && !cerrdefs.IsNotFound(err) {
		e.log.Error("delete orphan", "id", s.ID, "err", err)
	}
}

// removeLeftovers deletes sandsandboxes and snapshots without a record, and sandsandboxes whose container's record says that its last run is
// cleaned up: devices and namespaces go after their removal was acknowledged.
func (e *Engine) removeLeftovers(ctx context.Context) error {
	sandboxes, err := e.cfg.Network.Sandboxes()
	if err != nil {
		return err
	}
	for _, id := range sandboxes {
		if c := e.containers.ByID(id); c == nil || c.Record().State.Clean {
			if err := e.cfg.Network.RemoveSandbox(ctx, id); err != nil {
				e.log.Error("remove orphan sandbox", "id", id, "err", err)
			}
		}
	}
	if err := e.containers.RemoveOrphanDirs(); err != nil {
		e.log.Error("remove orphan directories of containers", "err", err)
	}
	if err := e.cfg.Secrets.RemoveOrphans(func(task string) bool { return e.TaskContainer(task) != nil }); err != nil {
		e.log.Error("remove orphan secrets and configs", "err", err)
	}
	keys, err := e.cfg.Images.Snapshots(ctx)
	if err != nil {
		return err
	}
	for _, key := range keys {
		if e.containers.ByID(snapshots.Owner(key)) == nil {
			if err := e.cfg.Images.RemoveSnapshot(ctx, key); err != nil {
				e.log.Error("remove orphan root filesystem", "id", key, "err", err)
			}
		}
	}
	return nil
}

// resume follows up what the last daemon could not: ended containers are cleaned, removed, restarted.
func (e *Engine) resume() {
	for _, c := range e.containers.All() {
		r := c.Record()
		if r.State.Active() {
			continue
		}
		if r.HostConfig.RestartPolicy.IsAlways() && r.State.StoppedByUser && !r.State.StartedAt.IsZero() {
			// "always" means after a stop too, once the daemon starts anew; "unless-stopped" is for the others.
			if err := c.Update(func(r *record.Container) { r.State.StoppedByUser = false }); err != nil {
				e.log.Error("restart a container", "container", r.Name, "err", err)
			}
		}
		restart := r.State.Status == container.StateRestarting || r.HostConfig.RestartPolicy.IsAlways() && !r.State.StartedAt.IsZero()
		if r.State.Clean && !restart && !(r.HostConfig.AutoRemove && !r.State.StartedAt.IsZero()) {
			continue
		}
		e.work.Go(func() { e.followUp(c, 0) })
	}
}
