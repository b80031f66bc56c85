package machine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"skein/manager/api/printable"
	"skein/runtime/backoff"
)

// labelLock is the cluster's label with the lockRecord of the one command that may change machines.
const labelLock = "machine.lock"

const (
	// lockTerm is how long a killed command holds up the next one.
	lockTerm = time.Minute
	// renewAfter leaves most of the term for an election or a restart of the manager.
	renewAfter = 15 * time.Second
	// lockPoll is the pause before another attempt to take or renew the lock.
	lockPoll     = 3 * time.Second
	releaseLimit = 5 * time.Second
	// maxRefusals is how many writes must fail on an unchanged cluster to rule out an election or a lost connection.
	maxRefusals = 3
)

var (
	errLockLost    = errors.New("another command has taken over the lock on the machines, so this plan may be outdated")
	errLockRefused = errors.New("the cluster does not store the lock on the machines")
)

// lockRecord is the value of labelLock.
type lockRecord struct {
	// ID is random for each run of a command.
	ID             string
	Owner, Command string
	// Until is by a manager's clock, because those of laptops differ.
	Until time.Time
	// Recovered names the copy of the cluster in which the lock was taken, if that is known.
	Recovered string `json:",omitempty"`
}

// parseLock takes a label that it cannot read for no lock.
func parseLock(label string) lockRecord {
	var record lockRecord
	if json.Unmarshal([]byte(label), &record) != nil {
		return lockRecord{}
	}
	return record
}

// blocks reports whether the command of another record has to wait for this one.
func (r lockRecord) blocks(other lockRecord, now time.Time) bool {
	cameFromBackup := r.Recovered != "" && other.Recovered != "" && r.Recovered != other.Recovered
	return r.ID != other.ID && now.Before(r.Until) && !cameFromBackup
}

func (r lockRecord) isSameTerm(other lockRecord) bool {
	return r.ID == other.ID && r.Until.Equal(other.Until)
}

// lockedError says who has the lock.
type lockedError struct{ holder lockRecord }

func (e lockedError) Error() string {
	return printable.Line(fmt.Sprintf("%.100s is running %.200q, which locks the machines until it ends, or until %s UTC if it was killed",
		e.holder.Owner, e.holder.Command, e.holder.Until.UTC().Format(time.TimeOnly)))
}

// clusterLock is one command's side of the lock. Its methods may run side by side, because each write is a compare-and-swap.
type clusterLock struct {
	clusterID string
	own       lockRecord
	// via follows the planner from one manager to the next.
	via atomic.Pointer[host]
}

// A lockChange returns the record that is to replace the stored one. The zero record removes the label.
type lockChange func(stored lockRecord, now time.Time) (lockRecord, error)

// swap applies a change to the label, and starts over if the cluster has changed meanwhile.
func (l *clusterLock) swap(ctx context.Context, change lockChange) error {
	manager := l.via.Load().daemon
	failuresByVersion := map[uint64]int{}
	var writeErr error
	for {
		now, err := manager.clock(ctx)
		if err != nil {
			return err
		}
		cluster, err := manager.inspect(ctx)
		if err != nil {
			return err
		}
		if cluster.ID != l.clusterID {
			return errOtherMachine
		}
		stored := parseLock(cluster.Spec.Labels[labelLock])
		wanted, err := change(stored, now.UTC())
		if err != nil || wanted == stored {
			return err
		}
		if failuresByVersion[cluster.Version.Index] == maxRefusals {
			return fmt.Errorf("%w: %w", errLockRefused, writeErr)
		}
		var label []byte
		if wanted.ID != "" {
			if label, err = json.Marshal(wanted); err != nil {
				return err
			}
		}
		writeErr = manager.updateCluster(ctx, withLabel(cluster, labelLock, string(label)))
		if writeErr == nil {
			return nil
		}
		failuresByVersion[cluster.Version.Index]++
	}
}

func (l *clusterLock) termFrom(now time.Time) lockRecord {
	record := l.own
	record.Until = now.Add(lockTerm)
	return record
}

// take fails with a lockedError if another command has the lock, unless that is the record which the caller knows to be abandoned.
func (l *clusterLock) take(ctx context.Context, abandoned lockRecord) error {
	return l.swap(ctx, func(stored lockRecord, now time.Time) (lockRecord, error) {
		if stored.blocks(l.own, now) && !stored.isSameTerm(abandoned) {
			return stored, lockedError{stored}
		}
		return l.termFrom(now), nil
	})
}

// renew also takes an expired lock again: any command that ran in between would have replaced or removed the record.
func (l *clusterLock) renew(ctx context.Context) error {
	return l.swap(ctx, func(stored lockRecord, now time.Time) (lockRecord, error) {
		if stored.ID != l.own.ID {
			return stored, errLockLost
		}
		renewed := l.termFrom(now)
		if renewed.Until.Sub(stored.Until).Abs() < renewAfter {
			return stored, nil
		}
		return renewed, nil
	})
}

// keepRenewing renews the lock in the background until stop is called.
func (l *clusterLock) keepRenewing(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := renewAfter; backoff.Sleep(ctx, pause) == nil; {
			once, cancel := context.WithTimeout(ctx, renewAfter)
			err := l.renew(once)
			cancel()
			switch {
			case errors.Is(err, errLockLost):
				return // The planner finds out before its next step.
			case err != nil:
				pause = lockPoll
			default:
				pause = renewAfter
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// release leaves the lock of another command alone.
func (l *clusterLock) release(ctx context.Context) error {
	return l.swap(ctx, func(stored lockRecord, _ time.Time) (lockRecord, error) {
		if stored.ID != l.own.ID {
			return stored, nil
		}
		return lockRecord{}, nil
	})
}
