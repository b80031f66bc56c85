package volumeservice

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// WhilePaused calls read while the containers that have one of the volumes stand still, and fails unless they did until read returned. At
// the limit they go on, also if read is stuck; advice ends that error.
func (vs *Service) WhilePaused(ctx context.Context, volumes []string, limit time.Duration, advice string, read func(context.Context) error) error {
	defer vs.pausing.lock(named(volumes...))() // the end of another's pause would be that of this one
	began := time.Now()
	var releases []func() error
	release := sync.OnceValue(func() (err error) {
		for _, f := range releases {
			err = errors.Join(err, f())
		}
		return err
	})
	users := slices.DeleteFunc(vs.Users(volumes...), func(r record.Container) bool { return !r.State.Active() })
	for _, r := range users {
		if r.State.Status == container.StatePaused { // by somebody else, who ends that
			continue
		}
		f, err := vs.cfg.Lifecycle.ContainerHold(ctx, r.ID)
		if err != nil {
			return errors.Join(fmt.Errorf("pause %s: %w", r.Name, err), release())
		}
		releases = append(releases, f)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ranOut := reason.PauseLimit.Mark(errkind.Conflict("its containers were paused for the limit of %v, and run again: %s", limit, advice))
	timer := time.AfterFunc(limit-time.Since(began), func() {
		if len(releases) == 0 { // nobody waits for this backup
			return
		}
		cancel(ranOut)
		vs.cfg.Logger.Warn("a backup has reached the limit of its pause", "volumes", volumes, "limit", limit, "err", release())
	})
	err := read(ctx)
	if !timer.Stop() && len(releases) > 0 {
		err = ranOut
	}
	if err == nil {
		err = vs.stoodStill(volumes, began)
	}
	return errors.Join(err, release())
}

// stoodStill fails if a container that may write to a volume runs, or has started since a time.
func (vs *Service) stoodStill(volumes []string, since time.Time) error {
	for _, r := range vs.Users(volumes...) {
		if writesTo(r, volumes...) && (r.State.Status == container.StateRunning || r.State.StartedAt.After(since)) {
			return errkind.Conflict("container %s ran meanwhile, so the copy is not crash-consistent: try again", r.Name)
		}
	}
	return nil
}
