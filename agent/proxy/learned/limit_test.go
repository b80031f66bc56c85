package learned

import (
	"net/netip"
	"testing"
	"time"
)

// driver tells a Limit of one request after the other.
type driver struct {
	*Limit
	now time.Time
}

func newDriver() *driver { return &driver{Limit: New(timeAt(0)), now: timeAt(0)} }

// repeat ends so many attempts, one each second.
func (d *driver) repeat(count int, took time.Duration, a Attempt) {
	for range count {
		d.now = d.now.Add(time.Second)
		a.Began = d.now.Add(-took)
		d.Observe(d.now, a)
	}
}

// servePlaced serves so many pages with a place, one after the other, while others wait.
func (d *driver) servePlaced(count int, took time.Duration, side Side) {
	for range count {
		began := d.now
		d.now = d.now.Add(took)
		d.Waited(d.now, side)
		d.Observe(d.now, Attempt{HadPlace: true, Side: side, Began: began})
	}
}

// collapsed returns a Limit that holds, after pages of 8 s.
func collapsed() *driver {
	d := newDriver()
	d.repeat(3, 8*time.Second, Attempt{})
	d.repeat(3*many, 10*time.Second, Attempt{Result: GaveUp})
	return d
}

func TestWhichLeaversAreProof(t *testing.T) {
	tests := []struct {
		name     string
		lastPage time.Duration
		between  []Result // end among the leavers
		count    int
		waited   time.Duration
		leaver   Attempt
		want     bool
	}{
		{name: "30 after a late page", lastPage: 8 * time.Second, count: 30, waited: 10 * time.Second, leaver: Attempt{Result: GaveUp}, want: true},
		{name: "29", lastPage: 8 * time.Second, count: 29, waited: 10 * time.Second, leaver: Attempt{Result: GaveUp}},
		{name: "after a prompt page", lastPage: time.Second, count: 60, waited: 10 * time.Second, leaver: Attempt{Result: GaveUp}},
		{name: "they click on at once", lastPage: 8 * time.Second, count: 60, waited: time.Second, leaver: Attempt{Result: GaveUp}},
		{name: "broken connections", lastPage: 8 * time.Second, count: 60, waited: 10 * time.Second, leaver: Attempt{Result: Failed}},
		{
			name: "a heavy client", lastPage: 8 * time.Second, count: 60, waited: 10 * time.Second,
			leaver: Attempt{Result: GaveUp, Request: Request{IsHeavy: true}},
		},
		{
			name: "among pages", lastPage: 8 * time.Second, count: 60, waited: 10 * time.Second,
			leaver: Attempt{Result: GaveUp}, between: []Result{Served},
		},
		{
			name: "among redirects and refused connections", lastPage: 8 * time.Second, count: 30, waited: 10 * time.Second,
			leaver: Attempt{Result: GaveUp}, between: []Result{NoPage, Failed}, want: true,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d := newDriver()
			d.repeat(1, test.lastPage, Attempt{})
			for range test.count {
				for _, result := range test.between {
					d.repeat(1, time.Millisecond, Attempt{Result: result})
				}
				d.repeat(1, test.waited, test.leaver)
			}

			if got := d.Holds(d.now); got != test.want {
				t.Errorf("it holds: %v, want %v", got, test.want)
			}
		})
	}
}

func TestWhatEndsALimit(t *testing.T) {
	keepWaiting := func(d *driver, count int, a Attempt) {
		for range count {
			d.Waited(d.now, Established)
			d.repeat(1, time.Millisecond, a)
		}
	}
	tests := []struct {
		name  string
		event func(*driver)
		ends  bool
	}{
		{name: "nobody waits for 30 s", event: func(d *driver) { d.now = d.now.Add(idleAfter) }},
		{name: "nobody waits for longer", event: func(d *driver) { d.now = d.now.Add(idleAfter + 1) }, ends: true},
		{name: "visitors wait only for the canary", event: func(d *driver) { d.servePlaced(60, time.Second, OnTrial) }},
		{name: "a faster page from before the limit", event: func(d *driver) { d.repeat(1, 7*time.Second, Attempt{}) }, ends: true},
		{name: "a slower one", event: func(d *driver) { d.repeat(1, 9*time.Second, Attempt{}) }},
		{name: "a faster error", event: func(d *driver) { d.repeat(1, time.Second, Attempt{Result: NoPage}) }},
		{name: "two rounds of 7 s with one place", event: func(d *driver) { d.servePlaced(7, 7*time.Second, Established) }},
		{name: "three such rounds", event: func(d *driver) { d.servePlaced(10, 7*time.Second, Established) }, ends: true},
		{name: "only redirects, for a moment", event: func(d *driver) { keepWaiting(d, 30, Attempt{HadPlace: true, Result: NoPage}) }},
		{name: "only redirects", event: func(d *driver) { keepWaiting(d, 31, Attempt{HadPlace: true, Result: NoPage}) }, ends: true},
		{name: "a crashed task", event: func(d *driver) { keepWaiting(d, 60, Attempt{HadPlace: true, Result: Failed}) }},
		{name: "a canary is slow with one place, and the old version is not", event: func(d *driver) {
			d.servePlaced(1, time.Second, OnTrial)
			for range 20 {
				d.servePlaced(1, time.Second, Established)
				d.servePlaced(1, 7*time.Second, OnTrial)
			}
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d := collapsed()
			test.event(d)

			hasEnded := !d.Holds(d.now)
			if hasEnded != test.ends || hasEnded != (d.Places(Established) == 0) || hasEnded != (d.Places(OnTrial) == 0) {
				t.Errorf("it has ended: %v, want %v; the places are %d and %d", hasEnded, test.ends, d.Places(Established), d.Places(OnTrial))
			}
		})
	}
}

func TestOneLateRoundDoesNotBecomeNormal(t *testing.T) {
	d := collapsed()
	d.servePlaced(1, 20*time.Second, Established) // behind the backlog
	d.servePlaced(samplePages, 400*time.Millisecond, Established)
	before := d.Places(Established)

	d.servePlaced(2*samplePages, 4*time.Second, Established)
	if after := d.Places(Established); before != 2 || after != 1 {
		t.Errorf("%d places after a fast round and %d after two late ones, want 2 and 1", before, after)
	}
}

func TestPlacesGrowOnlyWhileRequestsWait(t *testing.T) {
	d := collapsed()
	d.repeat(20, time.Millisecond, Attempt{HadPlace: true})

	if places := d.Places(Established); places != 1 {
		t.Errorf("got %d places, want 1", places)
	}
}

func TestShedsOnceVisitorsGiveUp(t *testing.T) {
	d := collapsed()
	for range many {
		d.Depart(d.Arrive(d.now, oneAddress), late)
	}

	for left := range many {
		if d.Sheds() {
			t.Fatalf("it sheds after %d visitors have waited in vain", left)
		}
		d.Depart(d.Arrive(d.now, oneAddress), 10*time.Second)
	}
	if !d.Sheds() {
		t.Error("it does not shed")
	}
}

func TestWhichAddressesAreOneClient(t *testing.T) {
	tests := []struct {
		name, first, second string
		want                bool
	}{
		{name: "the same", first: "192.0.2.1", second: "192.0.2.1", want: true},
		{name: "neighbours", first: "192.0.2.1", second: "192.0.2.2"},
		{name: "one /64", first: "2001:db8::1", second: "2001:db8::ffff:2", want: true},
		{name: "two of them", first: "2001:db8::1", second: "2001:db8:0:1::1"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d := newDriver()
			for range maxOpen {
				d.Arrive(d.now, netip.MustParseAddr(test.first))
			}

			if got := d.Arrive(d.now, netip.MustParseAddr(test.second)).IsHeavy; got != test.want {
				t.Errorf("it is heavy: %v, want %v", got, test.want)
			}
		})
	}
}

func TestClientsAreForgotten(t *testing.T) {
	d := newDriver()
	var open []Request
	for addr := netip.MustParseAddr("10.0.0.0"); len(open) <= 4*keptClients; addr = addr.Next() {
		open = append(open, d.Arrive(d.now, addr), d.Arrive(d.now, addr))
	}

	for _, r := range open {
		d.Depart(r, 0)
	}
	if d.clients.open != nil {
		t.Errorf("the map is kept, with %d clients", len(d.clients.open))
	}
}

func (d *driver) loadPage() {
	d.now = d.now.Add(time.Millisecond)
	r := d.Arrive(d.now, oneAddress)
	d.Observe(d.now, Attempt{Request: r, Began: d.now})
	d.Depart(r, 0)
}

func TestPageLoadAllocatesNothing(t *testing.T) {
	if allocations := testing.AllocsPerRun(100, newDriver().loadPage); allocations > 0 {
		t.Errorf("got %v allocations", allocations)
	}
}

func BenchmarkHealthyPageLoad(b *testing.B) {
	d := newDriver()
	for b.Loop() {
		d.loadPage()
	}
}
