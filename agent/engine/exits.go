package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/runtime"
	"skein/runtime/backoff"
	"skein/runtime/diskfault"
	"skein/runtime/errkind"
)

// handleExit takes one record of the supervisor's journal. It is called in order by Run.
func (e *Engine) handleExit(ev runtime.Event) {
	if ev.ExecID != "" {
		e.execs.HandleExit(ev)
	} else if c := e.containers.ByID(ev.ContainerID); c != nil {
		if e.current(c, ev.Exit) {
			e.ended(c, ev.Exit)
		}
	}
	e.lastEvent = ev.Seq
	// Losing this write, or a part of it, is harmless: records older than a container's run are ignored when they are replayed.
	if err := savePosition(filepath.Join(e.cfg.StateDir, positionFile), ev.Seq); err != nil && !diskfault.Unwritable(err) {
		e.log.Warn("save the journal position", "err", err)
	}
}

// savePosition overwrites the file with a number of fixed width. Truncating it would make ext4 write it to the disk at once.
func savePosition(path string, seq uint64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	n, err := fmt.Fprintf(f, "%20d", seq)
	if size, _ := f.Seek(0, io.SeekEnd); err == nil && size > int64(n) { // it was damaged
		err = f.Truncate(int64(n))
	}
	return errors.Join(err, f.Close())
}

// current tells whether a journaled end can be of the run that the record knows. The journal is replayed after a crash, so that an end
// that looks older than the run is checked against the supervisor's word, not against clocks alone.
func (e *Engine) current(c *containers.Entry, exit runtime.Exit) bool {
	r := c.Record()
	if !r.State.Active() || !exit.At.Before(r.State.StartedAt) {
		return true
	}
	st, err := e.cfg.Supervisor.State(e.background, r.ID)
	return err != nil || st.Status == runtime.Stopped
}

// ended records the end of the current run and follows it up: clean-up, removal, restart. Of a container that does not run only what is
// left over is cleaned up.
func (e *Engine) ended(c *containers.Entry, exit runtime.Exit) {
	if !e.markEnded(c, exit) {
		if r, _, removed, _ := c.Watch(); removed || r.State.Clean {
			return // replayed, or told twice
		}
		e.work.Go(func() { e.cleanUp(c, 0) })
		return
	}
	e.work.Go(func() { e.followUp(c, 0) })
}

// cleanUp is clean for what nobody waits for.
func (e *Engine) cleanUp(c *containers.Entry, attempt int) {
	c.Op.Lock()
	defer c.Op.Unlock()
	if err := e.clean(context.WithoutCancel(e.background), c); err != nil {
		e.log.Error("clean up after a container", "container", c.Record().Name, "err", err)
		e.retryLater(c, attempt, e.cleanUp)
	}
}

// retryLater repeats what could not be done after a run, later each time: a supervisor that died is started again, a full disk is emptied.
func (e *Engine) retryLater(c *containers.Entry, attempt int, do func(*containers.Entry, int)) {
	e.work.Go(func() {
		pauses := backoff.Doubling{First: tryAgainFirst, Max: tryAgainMax}
		if backoff.Sleep(e.background, pauses.At(attempt)) != nil {
			return
		}
		if r, _, removed, _ := c.Watch(); !removed && (!r.State.Clean || r.HostConfig.AutoRemove) {
			do(c, attempt+1)
		}
	})
}

// markEnded writes the end of a run into the record and tells everybody who waits. It reports whether there was a run to end.
func (e *Engine) markEnded(c *containers.Entry, exit runtime.Exit) bool {
	if killedFromOutside(exit) && e.Memory.HasEnded(c.Record().Task) {
		exit.OOMKilled = true
		exit.OOMBelowLimit = true
	}

	code, text := exit.Code, exit.Err
	if code == runtime.UnknownExit {
		code, text = 255, "exit code unknown: nobody saw the process end"
	}
	if endedWithMachine(c.Record().State, exit, uptime()) {
		text = "ended when its machine restarted"
	}
	if exit.Unattended {
		text = "ended by its node, whose daemon was gone for too long"
	}
	if exit.Expired {
		text = "ended by its node, which could not renew the lease of its volume: the volume is failing over, or neither the managers nor the standby's node answered in time"
	}
	at := exit.At.UTC()
	if exit.At.IsZero() {
		at = time.Now().UTC()
	}
	marked, err := c.EndRun(func(r *record.Container) {
		r.State.Status, r.State.Pid, r.State.ExitCode = container.StateExited, 0, code
		r.State.OOMKilled, r.State.Error, r.State.FinishedAt = exit.OOMKilled, text, at
		r.State.EndedBy = endCause(r.State, exit)
		r.State.OOMBelowLimit = exit.OOMBelowLimit
		r.State.LayerFreed = false
		r.State.OutputLost = exit.OutputLost
		if wantsRestart(*r) && !r.HostConfig.AutoRemove {
			r.State.Status = container.StateRestarting // at once: who waits for the end does not take this for it
		}
		if r.Damage != "" {
			r.State.Status, r.State.Error = container.StateDead, r.Damage
		}
	})
	if err != nil {
		e.log.Error("record the end of a container", "container", c.Record().Name, "err", err)
	}
	if !marked {
		return false
	}
	c.StopHealth()
	r := c.Record()
	if exit.OOMKilled {
		e.Bus.EmitContainer(r, events.ActionOOM, nil)
	}
	e.Bus.EmitContainer(r, events.ActionDie, map[string]string{"exitCode": strconv.Itoa(code), "execDuration": strconv.Itoa(int(at.Sub(r.State.StartedAt).Seconds()))})
	return true
}

// markFailed writes why a start did not become a run. A container that never ran stays "created", as docker shows it.
func (e *Engine) markFailed(c *containers.Entry, cause error) {
	code := 128
	if failed, ok := errors.AsType[errkind.NotExecuted](cause); ok {
		code = failed.Code
	}
	err := c.FailStart(func(r *record.Container) {
		r.State.Pid, r.State.ExitCode, r.State.OOMKilled, r.State.Error = 0, code, false, cause.Error()
		r.State.Status = container.StateCreated
		if !r.State.StartedAt.IsZero() || r.Task != "" {
			r.State.Status, r.State.FinishedAt = container.StateExited, time.Now().UTC()
		}
	})
	if err != nil {
		e.log.Error("record a failed start", "container", c.Record().Name, "err", err)
	}
}

// followUp cleans up after a run and applies --rm and the restart policy.
func (e *Engine) followUp(c *containers.Entry, attempt int) {
	ctx := e.background
	c.Op.Lock()
	defer c.Op.Unlock()
	r, _, removed, _ := c.Watch()
	if removed || r.State.Active() {
		return
	}
	if r.HostConfig.AutoRemove {
		if err := e.remove(context.WithoutCancel(ctx), c, removal{volumes: true}); err != nil {
			e.log.Error("remove an ended container", "container", r.Name, "err", err)
			if err := e.clean(context.WithoutCancel(ctx), c); err != nil { // what it holds others may need
				e.log.Error("clean up after a container", "container", r.Name, "err", err)
			}
			e.retryLater(c, attempt, e.followUp)
		}
		return
	}
	if err := e.clean(context.WithoutCancel(ctx), c); err != nil {
		e.log.Error("clean up after a container", "container", r.Name, "err", err)
		e.retryLater(c, attempt, e.cleanUp)
	}
	if r, _, _, _ = c.Watch(); wantsRestart(r) {
		e.scheduleRestart(ctx, c, r)
	} else if r.State.Status == container.StateRestarting { // its policy was changed meanwhile
		if err := c.Update(func(r *record.Container) { r.State.Status = container.StateExited }); err != nil {
			e.log.Error("record the end of a container", "container", r.Name, "err", err)
		}
	}
}

func wantsRestart(r record.Container) bool {
	if r.State.StoppedByUser || r.Task != "" {
		return false
	}
	p := r.HostConfig.RestartPolicy
	switch {
	case p.IsAlways(), p.IsUnlessStopped():
		return true
	case p.IsOnFailure():
		return r.State.ExitCode != 0 && (p.MaximumRetryCount == 0 || r.State.RestartCount < p.MaximumRetryCount)
	}
	return false
}

// scheduleRestart starts the container again after a delay that doubles with each short run.
func (e *Engine) scheduleRestart(ctx context.Context, c *containers.Entry, r record.Container) {
	shortRuns := r.State.Backoff
	if r.State.FinishedAt.Sub(r.State.StartedAt) >= restartReset {
		shortRuns = 0
	}
	delay := backoff.Doubling{First: restartDelayFirst, Max: restartDelayMax}.At(shortRuns)
	count := r.State.RestartCount + 1
	e.updateAnyway(c, func(r *record.Container) {
		r.State.Status, r.State.RestartCount, r.State.Backoff = container.StateRestarting, count, shortRuns+1
	})
	e.work.Go(func() {
		if backoff.Sleep(ctx, delay) != nil {
			return
		}
		c.Op.Lock()
		defer c.Op.Unlock()
		now, _, removed, _ := c.Watch()
		if removed || now.State.Status != container.StateRestarting || now.State.RestartCount != count {
			return // stopped, started or removed meanwhile
		}
		if err := e.start(ctx, c); err != nil && ctx.Err() == nil {
			e.log.Warn("restart a container", "container", r.Name, "err", err)
			if now, _, removed, _ := c.Watch(); !removed && wantsRestart(now) {
				e.scheduleRestart(ctx, c, now)
			}
		}
	})
}

// ContainerWait yields once when the condition holds; the end of a run ends it also when the container is started again. The wait is registered
// when it returns.
func (e *Engine) ContainerWait(ctx context.Context, ref string, condition container.WaitCondition) (<-chan container.WaitResponse, error) {
	c, err := e.containers.Find(ref)
	if err != nil {
		return nil, err
	}
	_, exitsBefore, _, _ := c.Watch()
	out := make(chan container.WaitResponse, 1)
	go func() { // ends with ctx or the condition
		for {
			r, exits, removed, changed := c.Watch()
			end, done := r.State, removed
			switch {
			case removed || condition == container.WaitConditionRemoved:
			case exits > exitsBefore:
				end, done = c.LastExit(), true // the next run may be there already
			case condition != container.WaitConditionNextExit:
				done = !r.State.Active() && r.State.Status != container.StateRestarting
			}
			if done {
				resp := container.WaitResponse{StatusCode: int64(end.ExitCode)}
				if end.Error != "" && condition != container.WaitConditionRemoved {
					resp.Error = &container.WaitExitError{Message: end.Error}
				}
				if end.OutputLost && end.ExitCode == 0 && awaitsOwnRun(condition) {
					resp.Error = &container.WaitExitError{Message: outputLostMessage}
				}
				e.Volumes.ReportFirstFiles(ctx, r)
				out <- resp
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}()
	return out, nil
}

const outputLostMessage = "the container exited with 0, but its output is incomplete, because the attached client stopped reading: " +
	"read it with \"docker logs\", or use exec, which waits for its reader"

// awaitsOwnRun reports whether a condition is one that docker run uses. It takes its exit code from this wait alone, and ignores how its
// stream has ended. docker wait uses neither.
func awaitsOwnRun(condition container.WaitCondition) bool {
	return condition == container.WaitConditionNextExit || condition == container.WaitConditionRemoved
}
