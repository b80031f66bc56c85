package engine

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/runtime"
)

// StopAll ends the containers of a node that has no daemon, each with its own signal and within its own time. Their records stay as they are, so
// that the next daemon starts those that were running and whose policy says so.
func StopAll(ctx context.Context, sup runtime.Supervisor, stateDir string) error {
	states, err := sup.List(ctx)
	if err != nil {
		return err
	}
	var all errgroup.Group
	for _, s := range states {
		all.Go(func() error {
			err := end(ctx, sup, s, filepath.Join(stateDir, "containers", s.ID))
			if err == nil {
				err = sup.Delete(ctx, s.ID)
			}
			if err != nil && !cerrdefs.IsNotFound(err) {
				return fmt.Errorf("stop container %s: %w", s.ID, err)
			}
			return nil
		})
	}
	return all.Wait()
}

// end returns when the container's process has ended.
func end(ctx context.Context, sup runtime.Supervisor, s runtime.State, dir string) error {
	if s.Status != runtime.Running && s.Status != runtime.Paused {
		return nil
	}
	sig, wait := unix.SIGTERM, defaultStopTimeout
	isSignaled := false
	if r, _, err := record.Read(dir); err == nil {
		if n, err := spec.ParseSignal(r.Config.StopSignal); err == nil && n != 0 {
			sig = n
		}
		if r.Config.StopTimeout != nil {
			wait = time.Duration(*r.Config.StopTimeout) * time.Second
		}
		isSignaled = !r.State.StopSignaledAt.IsZero()
		wait = r.State.GraceLeft(wait, time.Now())
	}
	ctx, cancel := context.WithTimeout(ctx, wait+killWait)
	defer cancel()
	ended, err := sup.Events(ctx, 0)
	if err != nil {
		return err
	}
	if !isSignaled {
		if err := sup.Signal(ctx, s.ID, int(sig)); err != nil {
			return forgiveEnd(err)
		}
	}
	if s.Status == runtime.Paused {
		if err := sup.Resume(ctx, s.ID); err != nil {
			return forgiveEnd(err)
		}
	}
	patience := time.NewTimer(wait)
	defer patience.Stop()
	for {
		if now, err := sup.State(ctx, s.ID); err != nil || now.Status == runtime.Stopped {
			return forgiveEnd(err)
		}
		select {
		case _, ok := <-ended:
			if !ok {
				return errors.Join(ctx.Err(), errors.New("its process did not end"))
			}
		case <-patience.C:
			if err := sup.Signal(ctx, s.ID, int(unix.SIGKILL)); err != nil {
				return forgiveEnd(err)
			}
		}
	}
}

// forgiveEnd forgives that there is nothing left to end.
func forgiveEnd(err error) error {
	if cerrdefs.IsNotFound(err) || cerrdefs.IsFailedPrecondition(err) {
		return nil
	}
	return err
}
