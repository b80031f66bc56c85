package tasks

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/manager/api"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// controller carries out one task (task.Controller).
type controller struct {
	Config
	throttle throttle
	a        *api.Assignment
	nets     map[string]*api.NetworkRecord
	spec     swarm.TaskSpec

	dependency task.Dependency // returns the secrets and configs that the managers have sent
	rotator    *rotator        // nil for most tasks
	paused     bool            // as last reported
	check      *reason.Check   // the same; nil before the first result
	reach      *reach
	listeners  *listenerIndex
	activity   atomic.Value // a string: see Activity
}

// name is the container's: service, slot or node, task.
func (t *controller) name() string {
	slot := strconv.FormatUint(t.a.Slot, 10)
	if t.a.Slot == 0 {
		slot = t.a.NodeId
	}
	return t.a.ServiceName + "." + slot + "." + t.a.TaskId
}

// State reports what exists already.
func (t *controller) State(context.Context) (task.State, error) {
	c := t.Engine.TaskContainer(t.a.TaskId)
	if c == nil {
		return task.State{}, nil
	}
	r, _, _ := c.Watch()
	s := task.State{Created: true, Running: r.State.Active(), StopSignaledAt: r.State.StopSignaledAt}
	if r.State.Status == container.StateExited {
		s.Ended, s.Exit = true, t.exitOf(r)
		t.dropFiles()
	}
	return s, nil
}

func (t *controller) exitOf(r record.Container) task.Exit {
	return task.Exit{Code: r.State.ExitCode, OOM: r.State.OOMKilled, At: r.State.FinishedAt, Err: r.State.Error, Cause: r.State.EndedBy, Shortage: t.shortageOf(r)}
}

// Prepare makes image and container present. Transient trouble is an ordinary error, to be retried.
func (t *controller) Prepare(ctx context.Context) error {
	if t.Engine.TaskContainer(t.a.TaskId) != nil {
		return nil
	}
	if err := t.checkEncryption(); err != nil {
		return task.Fatal{Err: err}
	}
	img, err := t.image(ctx)
	if err != nil {
		return err
	}
	req, err := t.request()
	if err != nil {
		return task.Fatal{Err: err}
	}
	sb, nets, err := t.sandbox()
	if err != nil {
		return task.Fatal{Err: err}
	}
	t.announceSeeds(req.HostConfig.Mounts)
	slotHasData, err := t.claimData(ctx, req, img)
	if err != nil {
		return err
	}
	t.setStableHostname(req, slotHasData)
	if err := t.addClusterVolumes(ctx, req); err != nil {
		return err
	}
	files, err := t.Secrets.Write(t.a.TaskId, t.files())
	if err == nil {
		err = t.throttle.do(ctx, func() error {
			return t.Engine.CreateTask(t.name(), req, img, Given{
				Task: t.a.TaskId, Sandbox: sb, Networks: nets, HostPorts: t.shownPorts(), Files: files,
				FirstStartPeriod: time.Duration(t.a.FirstStartPeriod),
			})
		})
	}
	if err != nil {
		err = errors.Join(err, t.Secrets.Remove(t.a.TaskId))
		if cerrdefs.IsInvalidArgument(err) || cerrdefs.IsNotImplemented(err) || cerrdefs.IsPermissionDenied(err) {
			return task.Fatal{Err: err}
		}
		return err
	}
	return nil
}

// checkEncryption refuses a task on an encrypted network where this node can encrypt none.
func (t *controller) checkEncryption() error {
	for _, a := range t.a.Attachments {
		n := t.nets[a.NetworkId]
		if !n.GetEncrypted() {
			continue
		}
		if _, err := t.Network.CryptKeys(); err != nil {
			return fmt.Errorf("network %s is encrypted: %w", n.GetName(), err)
		}
	}
	return nil
}

func (t *controller) mustContainer() (Container, error) {
	c := t.Engine.TaskContainer(t.a.TaskId)
	if c == nil {
		removed := reason.Reason{Code: reason.Other, Cause: reason.ByOperator}
		return nil, removed.Mark(errkind.NotFound("task %s: its container was removed", t.a.TaskId))
	}
	return c, nil
}

// Start executes the container unless it runs already.
func (t *controller) Start(ctx context.Context) error {
	c, err := t.mustContainer()
	if err != nil {
		return err
	}
	r, _, _ := c.Watch()
	if !r.State.Active() {
		if err := t.awaitData(ctx, r); err != nil {
			return err
		}
		if err := t.awaitClusterVolumes(ctx, r.HostConfig); err != nil {
			return err
		}
		if err := t.awaitConsole(ctx, r.ID); err != nil {
			return err
		}
		if err := t.copySeeds(ctx, r.HostConfig.Mounts); err != nil {
			return err
		}
	}
	if !r.State.Active() && !t.onHost() {
		if err := t.Engine.HostPortsFree(t.hostPorts()); err != nil {
			return task.Fatal{Err: err}
		}
	}
	if !r.State.Active() && t.newContents() != nil { // it may have waited since it was prepared
		if _, err := t.Secrets.Write(t.a.TaskId, t.files()); err != nil {
			return err
		}
	}
	err = t.throttle.do(ctx, func() error { return t.Engine.ContainerStart(ctx, r.ID) })
	if _, ok := errors.AsType[errkind.NotExecuted](err); ok {
		return task.Fatal{Err: err}
	}
	if errors.Is(err, dockerapi.ErrNotModified) {
		return nil
	}
	return err
}

// Wait returns when the container's process ended, or with news of it. After its end its secrets are gone, though the container stays
// as long as the task's history is kept.
func (t *controller) Wait(ctx context.Context) (task.Exit, error) {
	x, err := t.ended(ctx)
	if err == nil {
		t.dropFiles()
	}
	return x, err
}

// dropFiles removes the secrets and configs of a task that has ended: it is never started again.
func (t *controller) dropFiles() {
	if err := t.Secrets.Remove(t.a.TaskId); err != nil {
		t.Logger.Warn("remove the secrets of an ended task", "task", t.a.TaskId, "err", err)
	}
}

func (t *controller) ended(ctx context.Context) (task.Exit, error) {
	c, err := t.mustContainer()
	if err != nil {
		return task.Exit{}, err
	}
	stop := t.watchListeners(ctx, c)
	defer stop()

	for {
		r, removed, changed := c.Watch()
		if removed || !r.State.Active() {
			return t.exitOf(r), nil
		}
		if change := t.checkChange(r, c.Health()); change != nil {
			return task.Exit{}, change
		}
		sent, retry := t.rotator.wakeups()
		rerouted := t.reach.table.changed.next()
		again, err := t.notice(ctx, r)
		if err != nil {
			return task.Exit{}, err
		}
		select {
		case <-rerouted:
		case <-again:
		case <-sent:
		case <-retry:
		case <-changed:
		case <-ctx.Done():
			return task.Exit{}, ctx.Err()
		}
	}
}

// notice returns what is newly wrong with a running task, or right again. A task has one error, and its routes have the last claim to it.
func (t *controller) notice(ctx context.Context, r record.Container) (again <-chan time.Time, err error) {
	if err = t.pauseNotice(r); err == nil {
		err = t.rotate(ctx, r)
	}
	if err != nil || t.paused || t.rotator != nil && t.rotator.problem != "" {
		t.reach.reported = ""
		return nil, err
	}
	return t.reach.recheck(r)
}

// Shutdown ends the container: stop signal, grace, kill.
func (t *controller) Shutdown(ctx context.Context) error {
	c := t.Engine.TaskContainer(t.a.TaskId)
	if c == nil {
		return nil
	}
	r, _, _ := c.Watch()
	err := t.Engine.StopTask(ctx, r.ID)
	if errors.Is(err, dockerapi.ErrNotModified) {
		return nil
	}
	return err
}

// Remove deletes the container.
func (t *controller) Remove(ctx context.Context) error {
	t.listeners.forget(t.a.TaskId)
	return remove(ctx, t.Config, t.a.TaskId)
}

// Info is what reports to the managers carry.
func (t *controller) Info() task.Info {
	c := t.Engine.TaskContainer(t.a.TaskId)
	if c == nil {
		return task.Info{}
	}
	r, _, _ := c.Watch()
	info := task.Info{ContainerID: r.ID, Pid: r.State.Pid}
	for _, p := range t.a.Ports {
		if p.Mode == "host" {
			info.Ports = append(info.Ports, p)
		}
	}
	return info
}
