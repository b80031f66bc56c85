package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"skein/manager/api/printable"
	"skein/runtime/backoff"
)

// stopLimit bounds each wait for the source.
const stopLimit = 5 * time.Minute

// carrier takes the data of some stacks to the cluster.
type carrier struct {
	src     *inventory
	to      *host
	stacks  []*stack
	dir     string // of the Compose files
	release string
	out     io.Writer
	helped  []*host // have the helpers' image
	copies  []*copying
}

// copying is a volume on its way. It is copied in rounds, each of which sends what has changed since the one before.
type copying struct {
	*volume
	ask      io.Writer // a byte starts a round
	done     io.Reader // a byte ends it
	receiver string    // ID of the helper container in the cluster
}

func (c *carrier) say(format string, args ...any) {
	fmt.Fprintln(c.out, printable.Line(fmt.Sprintf(format, args...)))
}

func await(ctx context.Context, limit time.Duration, check func() error) error {
	for end := time.Now().Add(limit); ; {
		if err := check(); err == nil || time.Now().After(end) {
			return err
		}
		if err := backoff.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// stopped are the stacks that have to stop: those with a volume to copy.
func (c *carrier) stopped() []*stack {
	return slices.DeleteFunc(slices.Clone(c.stacks), func(s *stack) bool {
		return !slices.ContainsFunc(s.volumes, func(v *volume) bool { return v.host != nil })
	})
}

func (c *carrier) volumes() (all []*volume) {
	for _, s := range c.stacks {
		for _, v := range s.volumes {
			if v.host != nil && !slices.ContainsFunc(all, func(o *volume) bool { return o.to == v.to }) {
				all = append(all, v)
			}
		}
	}
	return all
}

// check refuses what would overwrite a volume, or copy one that somebody goes on writing to. taken are the volumes of all nodes.
func (c *carrier) check(ctx context.Context, taken []string) error {
	leftHelpers, err := c.to.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", labelHelper)})
	if err != nil {
		return err
	}
	var errs []error
	for _, v := range c.volumes() {
		// A volume that still has its helper is the unfinished copy of a run that was killed. carry deletes it and starts again.
		unfinished := slices.ContainsFunc(leftHelpers.Items, func(h container.Summary) bool { return h.Labels[labelHelper] == v.to })
		if slices.Contains(taken, v.to) && !unfinished {
			errs = append(errs, fmt.Errorf(`the cluster has a volume %s already: choose the other stacks with --stack, or remove it to copy it again`, v.to))
		}
		writers, err := v.writers(ctx)
		errs = append(errs, err)
		for _, w := range writers {
			if !slices.ContainsFunc(c.stopped(), func(s *stack) bool { return s.stops(w) }) {
				errs = append(errs, fmt.Errorf("container %s writes to volume %s, and is of a global service or of none of the stacks: stop it first", w.Names, v.from))
			}
		}
	}
	return errors.Join(errs...)
}

// carry leaves the source as it was, unless all volumes have arrived: then their stacks stay stopped.
func (c *carrier) carry(ctx context.Context) (err error) {
	if err := c.removeAllHelpers(ctx); err != nil {
		return err
	}
	// Cleaning up and restarting the source must also happen after Ctrl-C.
	uninterruptible := context.WithoutCancel(ctx)
	defer func() { err = errors.Join(err, c.removeAllHelpers(uninterruptible)) }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	if err := c.carryObjects(ctx); err != nil {
		return err
	}
	for _, v := range c.volumes() {
		c.say("Copying volume %s while its app runs", v.from)
		if err := c.open(ctx, v); err != nil {
			return fmt.Errorf("volume %s: %w", v.from, err)
		}
	}
	if len(c.copies) == 0 {
		return nil
	}
	// The first round may have taken long. Catching up while the apps still run keeps their downtime short.
	if err := c.round(); err != nil {
		return err
	}
	if err := c.stopAndCopyRest(ctx); err != nil {
		return errors.Join(err, c.restart(uninterruptible))
	}
	return c.markComplete(uninterruptible)
}

// stopAndCopyRest makes the copies consistent: nothing writes to the volumes during their last round.
func (c *carrier) stopAndCopyRest(ctx context.Context) error {
	if err := c.stop(ctx); err != nil {
		return err
	}
	c.say("Copying the rest")
	return c.round()
}

// markComplete removes the receivers. A volume without its helper counts as complete, so removeAllHelpers keeps it.
func (c *carrier) markComplete(ctx context.Context) error {
	var errs []error
	for _, cp := range c.copies {
		_, err := c.to.ContainerRemove(ctx, cp.receiver, client.ContainerRemoveOptions{Force: true})
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// removeAllHelpers cleans up both sides. It deletes unfinished copies in the cluster, and never a volume of the source.
func (c *carrier) removeAllHelpers(ctx context.Context) error {
	errs := []error{c.to.removeHelpers(ctx, deleteVolumes)}
	for _, h := range c.src.hosts {
		errs = append(errs, h.removeHelpers(ctx, keepVolumes))
	}
	return errors.Join(errs...)
}

func (c *carrier) needHelper(ctx context.Context, h *host) error {
	if slices.Contains(c.helped, h) {
		return nil
	}
	binary, err := c.helperBinary(ctx, h)
	if err == nil {
		err = h.importHelper(ctx, binary)
	}
	if err != nil {
		return fmt.Errorf("put the helper on %s: %w", h.address, err)
	}
	c.helped = append(c.helped, h)
	return nil
}

// open connects a sender on the volume's host to a receiver in the cluster, and has the first round sent.
func (c *carrier) open(ctx context.Context, v *volume) (err error) {
	if err := errors.Join(c.needHelper(ctx, v.host), c.needHelper(ctx, c.to)); err != nil {
		return err
	}
	cp := &copying{volume: v}
	sender, err := v.host.startHelper(ctx, v.from, true)
	if err != nil {
		return err
	}
	if cp.receiver, err = c.to.startHelper(ctx, v.to, false); err != nil {
		return err
	}
	ask, changes, err := v.host.exec(ctx, sender, "send", helperMount)
	if err != nil {
		return err
	}
	apply, applied, err := c.to.exec(ctx, cp.receiver, "receive", helperMount)
	if err != nil {
		return err
	}
	done, end := io.Pipe() // ends with the error of the side that fails first
	go func() { _, err := io.Copy(apply, changes); end.CloseWithError(err) }()
	go func() { _, err := io.Copy(end, applied); end.CloseWithError(err) }()
	cp.ask = ask
	cp.done = done
	c.copies = append(c.copies, cp)
	return cp.round()
}

func (cp *copying) round() error {
	_, err := cp.ask.Write([]byte{'\n'})
	if err == nil {
		_, err = io.ReadFull(cp.done, make([]byte, 1))
	}
	return err
}

// round brings all copies up to date.
func (c *carrier) round() error {
	for _, cp := range c.copies {
		if err := cp.round(); err != nil {
			return fmt.Errorf("volume %s: %w", cp.from, err)
		}
	}
	return nil
}
