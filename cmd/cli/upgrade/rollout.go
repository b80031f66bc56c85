package upgrade

import (
	"context"
	"fmt"
	"io"
	"time"

	"skein/manager/api/printable"
	"skein/runtime/backoff"
)

// pollInterval is how often the cluster is asked. An event stream would end with each daemon that is restarted.
const pollInterval = time.Second

// rollout keeps no record of its own: the nodes' versions are its progress, so another run goes on where one stopped.
type rollout struct {
	release          *Release
	selection        selection
	timeout, monitor time.Duration
	read             func() (state, error)
	install          func(context.Context, node) error
	out              io.Writer
}

// run does one node after the other, and returns the cluster as it is then. It plans anew after each: the leader may have changed.
func (r *rollout) run(ctx context.Context) (state, error) {
	s, err := r.read()
	if err != nil {
		return s, err
	}
	done := map[string]bool{}
	for {
		steps, err := plan(s, r.release, r.selection)
		if err != nil || len(steps) == 0 {
			return s, err
		}
		n, start := steps[0], time.Now()
		if done[n.ID] {
			return s, fmt.Errorf("node %s has version %s again: something else installs Skein there; stop that first", n.Name, n.Version)
		}
		fmt.Fprintf(r.out, "%s: installing %s (%d of %d)\n", n.Name, r.release.Version, len(done)+1, len(done)+len(steps))
		if s, err = r.step(ctx, s, n); err != nil {
			return s, fmt.Errorf("stopped at node %s: %w\nSee \"journalctl -u skein\" there. To take the node back: skein upgrade --node %s FORMER-RELEASE", n.Name, err, n.ID)
		}
		done[n.ID] = true
		fmt.Fprintf(r.out, "%s: healthy after %s\n", n.Name, printable.Duration(time.Since(start)))
	}
}

// step installs on a node and waits until the cluster has been well for the time of --monitor.
func (r *rollout) step(ctx context.Context, before state, n node) (state, error) {
	deadline := time.Now().Add(r.timeout)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if err := r.install(limited, n); err != nil {
		return before, err
	}
	var wellSince time.Time
	for {
		now, err := r.read()
		if err == nil {
			err = recovered(before, now, n.ID, r.release.Version)
		}
		switch {
		case err != nil && time.Now().After(deadline):
			return now, fmt.Errorf("not healthy after %s: %w", r.timeout, err)
		case err != nil:
			wellSince = time.Time{}
		case wellSince.IsZero():
			wellSince = time.Now()
		case time.Since(wellSince) >= r.monitor:
			return now, nil
		}
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return now, err
		}
	}
}
