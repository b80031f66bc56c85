package machine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"skein/runtime/backoff"
)

// awaitLock takes the lock, after any command that has it, and reads the cluster as that command has left it.
// That command may take our manager away, so reconnect is called between the attempts.
func (p *planner) awaitLock(ctx context.Context, reconnect step) error {
	if p.consent.planOnly {
		return nil
	}
	var holder, abandoned lockRecord
	var unchangedSince time.Time
	for failedBefore := false; ; {
		err := p.takeLock(ctx, abandoned)
		locked, isLocked := errors.AsType[lockedError](err)
		switch {
		case err == nil:
			return p.refresh(ctx)
		case !isLocked:
			if failedBefore {
				return err
			}
		case !locked.holder.isSameTerm(holder):
			if locked.holder.ID != holder.ID {
				p.print("Waiting: %v.", locked)
			}
			holder = locked.holder
			unchangedSince = time.Now()
		case time.Since(unchangedSince) > lockTerm:
			// Nobody renews it, so its expiry comes from a clock that was ahead.
			abandoned = holder
		}
		failedBefore = !isLocked
		if err := backoff.Sleep(ctx, lockPoll); err != nil {
			return err
		}
		if p.readCluster(ctx) == nil {
			continue
		}
		err = await(ctx, electionLimit, reconnect)
		if err != nil && holder.ID != "" && ctx.Err() == nil {
			// That error advises a recovery, and the other command may only be rebooting the manager.
			return fmt.Errorf("%w while %w: try again afterwards", errNoManager, lockedError{holder})
		}
		if err != nil {
			return err
		}
	}
}

// takeLock does not wait for another command.
func (p *planner) takeLock(ctx context.Context, abandoned lockRecord) error {
	if p.lock == nil {
		owner, command := p.world.caller()
		p.lock = &clusterLock{
			clusterID: p.context.clusterID,
			own:       lockRecord{ID: rand.Text(), Owner: owner, Command: command, Recovered: p.context.recovered},
		}
	}
	err := p.askLock(ctx, func(ctx context.Context) error { return p.lock.take(ctx, abandoned) })
	if errors.Is(err, errLockRefused) {
		// This command may be the repair of a cluster that takes no writes.
		p.warn("make sure that nobody else changes machines now, because %v", err)
		return nil
	}
	if err != nil {
		return err
	}
	p.holdsLock = true
	p.startRenewing(ctx)
	return nil
}

// confirmLock comes before each step, and again before whatever cannot be undone. It fails if another command has run since the plan.
func (p *planner) confirmLock(ctx context.Context) error {
	if !p.holdsLock {
		return nil
	}
	err := p.askLock(ctx, p.lock.renew)
	if errors.Is(err, errLockRefused) {
		return nil // The record is still ours.
	}
	return err
}

// lockForStep also locks a cluster that the previous step has founded or restored.
func (p *planner) lockForStep(ctx context.Context) error {
	if p.lock != nil || p.via == nil {
		return p.confirmLock(ctx)
	}
	if err := p.refresh(ctx); err != nil {
		return err
	}
	return p.takeLock(ctx, lockRecord{})
}

// askLock repeats a request during an election, until the cluster has said whose the lock is.
func (p *planner) askLock(ctx context.Context, request step) error {
	p.lock.via.Store(p.via)
	var verdict error
	err := await(ctx, electionLimit, func(ctx context.Context) error {
		verdict = request(ctx)
		_, isLocked := errors.AsType[lockedError](verdict)
		if isLocked || errors.Is(verdict, errLockLost) || errors.Is(verdict, errLockRefused) {
			return nil
		}
		return verdict
	})
	if err != nil {
		return p.via.failed("lock the machines", err)
	}
	return verdict
}

func (p *planner) startRenewing(ctx context.Context) {
	if p.holdsLock {
		p.stopRenewing = p.lock.keepRenewing(ctx)
	}
}

// ask lets the lock expire while it waits, so that a forgotten prompt holds nobody up.
func (p *planner) ask(ctx context.Context, prompt string) (string, error) {
	p.stopRenewing()
	defer p.startRenewing(ctx)
	return p.world.ask(prompt)
}

// releaseLock also runs after Ctrl-C, and after an attempt to take the lock whose reply was lost.
func (p *planner) releaseLock(ctx context.Context) {
	if p.lock == nil {
		return
	}
	p.stopRenewing()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseLimit)
	defer cancel()
	_ = await(ctx, releaseLimit, p.lock.release) // Otherwise it expires.
}
