// This file judges what standby rounds cost an app whose snapshots do not finish within their pause limit.

package data

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/feature/data/standbys"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

const sparesApp = "protecting data never hurts the app"

const insistent defect = "a pause that timed out is retried like any other error"

const (
	overloadTime = 5 * time.Minute
	// maxFutilePauses is for one overloadTime. Waits that double from 10 s allow five pauses, and a leader that is replaced may not get to
	// record one.
	maxFutilePauses = 6
)

// overload is a time in which the database changes more files than a pause can copy.
type overload struct {
	active bool
	pauses int
}

// pauseForSnapshot holds the app for the round's whole limit and fails, if the database is overloaded.
func (w *world) pauseForSnapshot(round *volumepb.Round) error {
	var timesOut bool
	w.locked(func() {
		timesOut = w.overload.active
		if timesOut {
			w.overload.pauses++
			w.note("solo is paused for %v in vain", time.Duration(round.Freeze))
		}
	})
	if !timesOut {
		return nil
	}
	time.Sleep(time.Duration(round.Freeze))
	timeout := errkind.Conflict("the pause has reached its limit")
	if w.defect == insistent {
		return api.ToGRPC(timeout)
	}
	return api.ToGRPC(reason.PauseLimit.Mark(timeout))
}

// overloadDatabase has every pause time out for a while. The rounds must back off, also under a new leader, say so, and resume afterwards.
func (p *people) overloadDatabase() error {
	if _, _, err := p.protected(); err != nil {
		return err
	}
	p.locked(func() { p.overload = overload{active: true} })
	end := time.Now().Add(overloadTime)
	if p.users.IntN(2) == 0 {
		time.Sleep(p.upTo(overloadTime - time.Minute))
		_ = p.changeLeader() // It cannot fail.
	}
	time.Sleep(time.Until(end))

	var statuses []standbys.Status
	p.state.View(func(tx store.ReadTx) { statuses = standbys.Statuses(tx, time.Now()) })
	isReported := slices.ContainsFunc(statuses, func(s standbys.Status) bool { return s.Problem != "" })
	var pauses int
	p.locked(func() {
		pauses = p.overload.pauses
		p.overload = overload{}
		if pauses > maxFutilePauses {
			p.violate(sparesApp, "solo was paused %d times in vain within %v", pauses, overloadTime)
		}
		if pauses > 0 && !isReported {
			p.violate(sparesApp, "%d pauses have timed out, and no problem is reported", pauses)
		}
	})
	if pauses == 0 {
		return errNothing
	}
	p.awaitSnapshotAfter(end)
	return nil
}

func (p *people) awaitSnapshotAfter(since time.Time) {
	hasNewSnapshot := func(m *machine) bool { return m.standby != nil && m.standby.taken.After(since) }
	for time.Since(since) < 2*overloadTime {
		var resumed bool
		p.locked(func() { resumed = slices.ContainsFunc(p.machines, hasNewSnapshot) })
		if resumed {
			return
		}
		time.Sleep(5 * time.Second)
	}
	p.locked(func() { p.violate(comesBack, "the standby rounds have not resumed after pauses that timed out") })
}
