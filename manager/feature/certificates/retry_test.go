package certificates

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"skein/manager/store"
	"skein/runtime/instant"
)

func minute(n int) time.Time { return day(0).Add(time.Duration(n) * time.Minute) }

func TestRetryAfterVisit(t *testing.T) {
	const pauseEnd = 360

	tests := []struct {
		name      string
		change    func(*failure)
		addresses string
		want      int // minutes from now
	}{
		{name: "the first visitor", change: func(f *failure) { f.Early = earlyOrders{} }, addresses: "old"},
		{name: "the first visitor, and no DNS", change: func(f *failure) { f.Early = earlyOrders{} }},
		{name: "changed addresses", addresses: "new"},
		{name: "a name that begins to resolve", change: func(f *failure) { f.Early.Addresses = nil }, addresses: "new"},
		{name: "the same addresses", addresses: "old", want: 12},
		{name: "a failed lookup", want: 12},
		{name: "the same addresses leave one attempt", change: func(f *failure) { f.AllowedFrom = minute(5) }, addresses: "old", want: 17},
		{name: "a change waits for the CA's rate", change: func(f *failure) { f.AllowedFrom = minute(5) }, addresses: "new", want: 5},
		{name: "a change waits for Retry-After", change: func(f *failure) { f.RefusedUntil = minute(90) }, addresses: "new", want: 90},
		{name: "the same addresses 20 times", change: func(f *failure) { f.Early.Unchanged = 20 }, addresses: "old", want: pauseEnd},
		{name: "a change after those", change: func(f *failure) { f.Early.Unchanged = 20 }, addresses: "new"},
		{name: "addresses that rotate", change: func(f *failure) { f.Early.Changed = 20 }, addresses: "new", want: 12},
		{name: "the pause ends first", change: func(f *failure) { f.RetryAt = minute(3) }, addresses: "old", want: 3},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			f := failure{Count: 8, RetryAt: minute(pauseEnd), AllowedFrom: minute(-36)}
			f.Early = earlyOrders{Addresses: []string{"old"}, Unchanged: 1, LastUnchanged: minute(0)}
			if test.change != nil {
				test.change(&f)
			}

			got := instant.Latest(f.retryAfterVisit(visit{addresses: test.addresses}), minute(0))

			if !got.Equal(minute(test.want)) {
				t.Errorf("the attempt is in %s, want %d minutes", got.Sub(minute(0)), test.want)
			}
		})
	}
}

func TestTakesEarlyOrders(t *testing.T) {
	tests := []struct {
		name   string
		change func(*record)
		want   bool
	}{
		{name: "no certificate", change: func(*record) {}, want: true},
		{name: "an expired certificate", change: func(r *record) { r.Issued.NotAfter = day(-1) }, want: true},
		{name: "a valid certificate", change: func(r *record) { r.Issued.NotAfter = day(1) }},
		{name: "no record", change: func(r *record) { *r = record{} }},
		{name: "a customer's domain", change: func(r *record) { r.Domain = true }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var r record
			r.Failure.add(day(0), 0, time.Time{})
			test.change(&r)

			if got := r.takesEarlyOrders(store.Document[account]{}, day(0)); got != test.want {
				t.Errorf("got %t", got)
			}
		})
	}
}

func TestEarlyOrderLengthensNoPause(t *testing.T) {
	var r record
	r.Failure.add(minute(0), 0, time.Time{})
	r.Failure.add(minute(0), 0, time.Time{})
	pauseEnd := r.Failure.RetryAt

	r.beginEarlyOrder(visit{}, minute(0))
	r.Failure.add(minute(0), 0, time.Time{})
	if !r.Failure.RetryAt.Equal(pauseEnd) {
		t.Errorf("the pause ends at %s, want %s", r.Failure.RetryAt, pauseEnd)
	}

	r.Failure.add(pauseEnd, 0, time.Time{})
	if pause := r.Failure.RetryAt.Sub(pauseEnd).Truncate(time.Minute); pause != 5*time.Minute {
		t.Errorf("the third pause is %s", pause)
	}
}

// A host can never be validated, and has visitors for three days. Its addresses are stable, or rotate through a few or many.
func TestVisitorsStayWithinTheLimitsOfTheCA(t *testing.T) {
	const scheduledAttempts = 19

	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		addressSets := []int{1, 3, 1000}[seed%3]
		allowance := rate.NewLimiter(rate.Every(12*time.Minute-time.Millisecond), 5) // the millisecond is for its rounding

		var r record
		var refusedUntil time.Time
		for now := day(0); now.Before(day(3)); now = now.Add(time.Duration(1+random.IntN(120)) * time.Second) {
			v := visit{addresses: fmt.Sprint(random.IntN(addressSets))}
			if r.Failure.retryAfterVisit(v).After(now) {
				continue
			}
			if r.Failure.RetryAt.After(now) {
				r.beginEarlyOrder(v, now)
			}

			if now.Before(refusedUntil) || !allowance.AllowN(now, 1) {
				t.Fatalf("seed %d: the CA would refuse an order at %s: %+v", seed, now, r.Failure)
			}
			if random.IntN(10) == 0 {
				refusedUntil = now.Add(time.Hour)
			}
			r.Failure.add(now, 0, refusedUntil)
		}

		wantEarly := 20 + min(addressSets-1, 20)
		if r.Failure.Early.count() != wantEarly || r.Failure.Count > wantEarly+scheduledAttempts {
			t.Errorf("seed %d: %d attempts, %d of them early, want %d early", seed, r.Failure.Count, r.Failure.Early.count(), wantEarly)
		}
	}
}
