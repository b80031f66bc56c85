package certificates

import (
	"math/rand/v2"
	"slices"
	"time"

	"skein/manager/store"
	"skein/runtime/instant"
)

const (
	// Let's Encrypt allows a host five failed validations at once, and then one every 12 minutes.
	failureBurst = 5
	failureGap   = 12 * time.Minute
	// maxEarlyOrders bounds each kind of early order: Let's Encrypt blocks a host after 1,152 failures in a row.
	maxEarlyOrders = 20
)

// failure is a host's run of failed attempts.
type failure struct {
	Count   int
	Reason  string
	RetryAt time.Time
	// AccountVersion is that of the settings that failed. Other settings are tried at once.
	AccountVersion uint64

	// AllowedFrom is when the CA's rate of failures allows another attempt. Each failureGap since then allows one more.
	AllowedFrom time.Time `json:",omitzero"`
	// RefusedUntil is the end of the pause that the CA has asked for.
	RefusedUntil time.Time   `json:",omitzero"`
	Early        earlyOrders `json:",omitzero"`
}

// earlyOrders are the attempts that visitors have caused before the end of a pause.
type earlyOrders struct {
	// Addresses has a digest of each set of addresses that was tried. A return to one of them is no change.
	Addresses []string `json:",omitempty"`
	// Changed counts the orders for changed addresses, and Unchanged the others.
	Changed, Unchanged int
	LastUnchanged      time.Time `json:",omitzero"`
	// PauseEnd is set during an early order. If that fails, the interrupted pause goes on until then.
	PauseEnd time.Time `json:",omitzero"`
}

func (e earlyOrders) count() int { return e.Changed + e.Unchanged }

func (e earlyOrders) isUnderWay() bool { return !e.PauseEnd.IsZero() }

func (e earlyOrders) hasNewAddresses(v visit) bool {
	return v.addresses != "" && !slices.Contains(e.Addresses, v.addresses)
}

// countsAsChange is false for the first visit, which has nothing to be compared with.
func (e earlyOrders) countsAsChange(v visit) bool {
	return e.count() > 0 && e.hasNewAddresses(v) && e.Changed < maxEarlyOrders
}

// under returns the failure if it happened with these settings, and otherwise none.
func (f failure) under(a store.Document[account]) failure {
	if f.AccountVersion != a.Version {
		return failure{}
	}
	return f
}

// takesEarlyOrders reports whether visitors may end the host's pause. Customers' domains have bounds of their own.
func (r record) takesEarlyOrders(a store.Document[account], now time.Time) bool {
	hasFailed := r.Failure.under(a).Count > 0
	return hasFailed && !r.Domain && now.After(r.Issued.NotAfter)
}

// retryAfterVisit returns when a visited host gets its next attempt, which is no later than without the visit.
func (f failure) retryAfterVisit(v visit) time.Time {
	at := instant.Latest(f.AllowedFrom, f.RefusedUntil)

	switch {
	case f.Early.count() == 0, f.Early.countsAsChange(v):
	case f.Early.Unchanged < maxEarlyOrders:
		at = instant.Latest(at, f.Early.LastUnchanged.Add(failureGap))
		// The owner who checks the app before the move is a visitor too. One attempt is kept for the change of DNS.
		at = instant.Latest(at, f.AllowedFrom.Add(failureGap))
	default:
		return f.RetryAt
	}
	return instant.Earliest(at, f.RetryAt)
}

// beginEarlyOrder interrupts the pause.
func (r *record) beginEarlyOrder(v visit, now time.Time) {
	early := &r.Failure.Early

	// Challenges that failed at the site's former server say nothing of which type works here.
	if early.count() == 0 {
		r.FailedChallenge = ""
	}

	if early.countsAsChange(v) {
		early.Changed++
	} else {
		early.Unchanged++
		early.LastUnchanged = now
	}
	if early.hasNewAddresses(v) {
		early.Addresses = append(slices.Clip(early.Addresses), v.addresses)
	}

	early.PauseEnd = r.Failure.RetryAt
	r.Failure.RetryAt = now
}

// add counts a failed attempt, and sets the next. left is the rest of the served certificate's life.
func (f *failure) add(now time.Time, left time.Duration, refusedUntil time.Time) {
	// "certificate renew" waits for no limit, and uses up none of the attempts that Skein makes by itself.
	byAdmin := f.Count > 0 && f.RetryAt.IsZero()
	f.AllowedFrom = instant.Latest(f.AllowedFrom, now.Add(-(failureBurst-1)*failureGap))
	if !byAdmin {
		f.AllowedFrom = f.AllowedFrom.Add(failureGap)
	}
	f.RefusedUntil = refusedUntil
	f.Count++

	// Early orders lengthen no pause, or a visit would put off the attempts that come without one.
	pauseEnd := f.Early.PauseEnd
	if !f.Early.isUnderWay() {
		pauseEnd = now.Add(backOff(max(f.Count-f.Early.count(), 1), left))
	}
	f.Early.PauseEnd = time.Time{}
	f.RetryAt = instant.Latest(pauseEnd, instant.Latest(f.AllowedFrom, f.RefusedUntil))
}

// backOff is the pause after the nth failure in a row. It allows five attempts in the first hour, a usual limit of public CAs.
// left is the rest of the served certificate's life, which is not slept through.
func backOff(n int, left time.Duration) time.Duration {
	steps := []time.Duration{5 * time.Second, time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 2 * time.Hour, 6 * time.Hour}
	pause := steps[min(n, len(steps))-1]
	if left > 0 {
		pause = min(pause, max(left/4, 15*time.Minute))
	}
	return pause + rand.N(pause/10)
}
