package destination

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"skein/runtime/errkind"
)

const (
	// lockExpiry is restic's own rule: it renews its lock every 5 minutes, and "restic unlock" removes any that is older than this.
	lockExpiry = 30 * time.Minute
	// lockCheckLimit bounds the look at the locks, which may follow a failure of the storage itself.
	lockCheckLimit = 2 * time.Minute
)

// lockKind is the lock that a call takes in the repository.
type lockKind int

const (
	noLock lockKind = iota
	sharedLock
	exclusiveLock
)

// resticLock is a lock in a repository, as "restic cat lock" prints it.
type resticLock struct {
	Time      time.Time
	Exclusive bool
	Hostname  string
	PID       int

	holder runState
}

func (l resticLock) blocks(wanted lockKind) bool { return l.Exclusive || wanted == exclusiveLock }

func (l resticLock) expired(now time.Time) bool { return now.Sub(l.Time) > lockExpiry }

// stale reports whether the lock's restic has ended. Only this node's record of its runs proves that early. A host name and a process ID do
// not: machines and containers share names, and IDs are used again.
func (l resticLock) stale(now time.Time) bool {
	return l.holder == runEnded || (l.holder == runUnknown && l.expired(now))
}

// runLocking runs a call that takes a lock, and removes stale locks that are in its way.
func (r *Restic) runLocking(ctx context.Context, c call) error {
	if c.in != nil {
		// The input can be read only once, so there is no second try.
		if _, err := r.clearStaleLocks(ctx, c.lock); err != nil {
			return err
		}
		return r.run(ctx, c)
	}

	failure := r.run(ctx, c)
	if code := exitCode(failure); code == 0 || code == exitIncomplete {
		return failure
	}
	// Before 0.17 restic has no exit code for a locked repository. The locks themselves tell.
	cleared, err := r.clearStaleLocks(ctx, c.lock)
	if err != nil {
		return err
	}
	if !cleared {
		return failure
	}
	return r.run(ctx, c)
}

// clearStaleLocks reports whether it has removed locks that block the wanted one. It fails if one of them has to stay.
func (r *Restic) clearStaleLocks(ctx context.Context, wanted lockKind) (cleared bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, lockCheckLimit)
	defer cancel()
	disguises, err := planUnlock(r.readLocks(ctx), wanted, thisMachine(), time.Now())
	if err != nil {
		return false, err
	}
	for _, d := range disguises {
		if err := r.run(ctx, call{args: []string{"unlock"}, disguise: d}); err != nil {
			return false, fmt.Errorf("remove a stale lock: %w", err)
		}
	}
	return len(disguises) > 0, nil
}

// readLocks leaves out what it cannot read. A lock vanishes when its restic ends or renews it, and any other cause shows in the call itself.
func (r *Restic) readLocks(ctx context.Context) []resticLock {
	var ids bytes.Buffer
	if r.run(ctx, call{args: []string{"list", "locks"}, out: &ids}) != nil {
		return nil
	}
	var locks []resticLock
	for id := range strings.FieldsSeq(ids.String()) {
		var text bytes.Buffer
		if r.run(ctx, call{args: []string{"cat", "lock", id}, out: &text}) != nil {
			continue
		}
		var lock resticLock
		if json.Unmarshal(text.Bytes(), &lock) != nil {
			continue
		}
		lock.holder = r.stateOfRun(lock.Hostname)
		locks = append(locks, lock)
	}
	return locks
}

// machine is where "restic unlock" would run.
type machine struct {
	hostname    string
	canDisguise bool
}

func thisMachine() machine {
	hostname, _ := os.Hostname()
	return machine{hostname: hostname, canDisguise: canDisguise()}
}

// planUnlock returns the runs of "restic unlock" that free the way for the wanted lock, or an error that names a lock which has to stay.
//
// restic cannot remove one lock. "restic unlock" removes all that have expired, and all with its own host name whose process does not take
// a SIGHUP. So it runs under the unique host name of the run that has ended, and sees no process that it could signal.
func planUnlock(locks []resticLock, wanted lockKind, m machine, now time.Time) ([]disguise, error) {
	var disguises []disguise
	for _, lock := range locks {
		if !lock.blocks(wanted) {
			continue
		}
		var d disguise
		switch {
		case !lock.stale(now):
			return nil, lockedError(lock)
		case !m.canDisguise && !lock.expired(now):
			return nil, lockedError(lock)
		case m.canDisguise && lock.holder == runEnded:
			d = disguise{hostname: lock.Hostname, hideProcesses: true}
		case m.canDisguise:
			d = disguise{hostname: runName("unlock", m.hostname), hideProcesses: true} // no lock has this name
		}
		if !slices.Contains(disguises, d) {
			disguises = append(disguises, d)
		}
	}
	if len(disguises) == 0 {
		return nil, nil
	}
	for _, lock := range locks {
		atRisk := lock.expired(now) || (!m.canDisguise && lock.Hostname == m.hostname)
		if atRisk && !lock.stale(now) {
			return nil, lockedError(lock)
		}
	}
	return disguises, nil
}

func lockedError(lock resticLock) error {
	if lock.holder == runAlive {
		return errkind.Unavailable("the repository is locked by a restic that still runs on this node (process %d): try again when it has ended", lock.PID)
	}
	return errkind.Unavailable("the repository is locked by restic on %.100q (process %d): try again when it has ended. If it has died, its lock expires at %s",
		lock.Hostname, lock.PID, lock.Time.Add(lockExpiry).UTC().Format(time.RFC3339))
}
