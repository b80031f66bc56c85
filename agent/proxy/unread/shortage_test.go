package unread

import (
	"cmp"
	"io"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// node simulates the memory around a budget of 250 MiB. Like Go's heap, it keeps what bodies have freed until that is released.
type node struct {
	budget *Budget
	conn   *Conn
	bodies []*Body

	total  int64
	others int64 // used by other processes
	heap   int64

	lagging int64 // unless it is 0, the kernel reports this as available

	leastAvailable int64
	reads          int
	releases       int
	dropped        int
}

func newNode(totalMiB, othersMiB int64) *node {
	n := &node{total: totalMiB * mib, others: othersMiB * mib, leastAvailable: totalMiB * mib}
	n.budget = NewBudget(250*mib, func() (available, total int64) {
		n.reads++
		return cmp.Or(n.lagging, n.available()), n.total
	})
	n.budget.memory.gauge.ownSize = func() int64 { return n.heap }
	n.budget.memory.releaseHeap = func() {
		n.releases++
		n.heap = n.budget.held.Load()
	}
	n.conn = &Conn{Budget: n.budget}
	return n
}

func (n *node) available() int64 { return max(0, n.total-n.others-n.heap) }

// upload adds bodies of 1 MiB that wait. No time passes.
func (n *node) upload(count int) {
	for range count {
		n.heap += mib
		n.leastAvailable = min(n.leastAvailable, n.available())

		stream, _ := io.Pipe()
		n.bodies = append(n.bodies, n.conn.Open(stream, unknownLength, func() { n.dropped++ }))
		n.conn.Receive(mib)
	}
}

// finishUntil ends the oldest bodies, until the others hold so much.
func (n *node) finishUntil(heldMiB int64) {
	for _, body := range n.bodies {
		if n.budget.held.Load() > heldMiB*mib {
			body.Close()
			synctest.Wait()
		}
	}
}

func TestLimitFollowsMemory(t *testing.T) {
	tests := []struct {
		name          string
		total, others int64 // in MiB, like the results
		play          func(n *node)
		least, most   int64 // held in the end
	}{
		{"enough memory", 1000, 100, func(n *node) { n.upload(300) }, 250, 250},
		{"unknown memory", 0, 0, func(n *node) { n.upload(300) }, 250, 250},
		{"growth stops at 100 MiB available", 1000, 750, func(n *node) { n.upload(300) }, 140, 155},
		{"the kernel's figure lags", 1000, 750, func(n *node) {
			n.upload(40)
			n.lagging = n.available()
			n.upload(260)
		}, 140, 155},
		{"it lags into the next period", 1000, 750, func(n *node) {
			n.upload(40)
			time.Sleep(kernelLag / 2)
			n.lagging = n.available()
			n.upload(60)
			time.Sleep(kernelLag / 2)
			n.upload(200)
		}, 140, 155},
		{"no memory at all", 1000, 1000, func(n *node) { n.upload(300) }, 32, 33},
		{"all bodies end during a sample", 1000, 1000, func(n *node) {
			n.budget.memory.releaseHeap = func() { n.finishUntil(0) }
			n.upload(100)
		}, 32, 33},
		{"a shortage drops nothing that is held", 1000, 100, func(n *node) {
			n.upload(200)
			n.others = 800 * mib
			time.Sleep(sampleLifetime)
			n.upload(50)
		}, 200, 201},
		{"in a shortage, what is freed is not filled again", 1000, 100, func(n *node) {
			n.upload(200)
			n.others = 900 * mib
			time.Sleep(sampleLifetime)
			n.upload(1)
			n.finishUntil(60)
			time.Sleep(sampleLifetime)
			n.upload(50)
		}, 60, 61},
		{"a later burst inherits no room", 1000, 750, func(n *node) {
			n.upload(300)
			n.finishUntil(0)
			n.others = 950 * mib
			time.Sleep(time.Minute)
			n.upload(300)
		}, 32, 33},
		{"the shortage ends", 1000, 1000, func(n *node) {
			n.upload(100)
			n.others = 100 * mib
			time.Sleep(2 * kernelLag)
			n.upload(300)
		}, 250, 250},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(test.total, test.others)
				test.play(n)
				if held := n.budget.held.Load() / mib; held < test.least || held > test.most {
					t.Errorf("bodies hold %d MiB, want %d to %d", held, test.least, test.most)
				}
			})
		})
	}
}

func TestCostOfWatchingMemory(t *testing.T) {
	tests := []struct {
		name            string
		others          int64 // in MiB
		uploads         int
		reads, releases int
	}{
		{"none up to the least limit", 1000, 32, 0, 0},
		{"one sample beyond it", 100, 36, 1, 0},
		{"another for each 4 MiB", 100, 73, 11, 0},
		{"one release while a shortage drops little", 1000, 42, 4, 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(1000, test.others)
				n.upload(test.uploads)
				if n.reads != test.reads || n.releases != test.releases {
					t.Errorf("%d reads and %d releases, want %d and %d", n.reads, n.releases, test.reads, test.releases)
				}
			})
		})
	}
}

func TestUnusedHeapRefusesNoUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(1000, 550)
		for range 5 {
			n.upload(200)
			n.finishUntil(40) // The burst goes on.
			time.Sleep(releaseEvery)
		}
		if n.dropped > 0 || n.releases == 0 {
			t.Errorf("%d bodies were dropped with %d releases of the heap, want none dropped and some releases", n.dropped, n.releases)
		}
	})
}

func TestHeapIsReleasedAfterABurst(t *testing.T) {
	tests := []struct {
		name       string
		peak, left int // in MiB
		releases   int
	}{
		{"a burst that has ended", 200, 0, 1},
		{"a burst that goes on", 200, 40, 0},
		{"a few uploads", 60, 0, 0},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(1000, 100)
				n.upload(test.peak)
				n.finishUntil(int64(test.left))
				if n.releases != test.releases {
					t.Errorf("%d releases, want %d", n.releases, test.releases)
				}
			})
		})
	}
}

func TestGarbageOfAFloodLeavesMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(1000, 700)
		n.upload(2000)
		if n.leastAvailable < 70*mib {
			t.Errorf("only %d MiB were left", n.leastAvailable/mib)
		}
	})
}

func TestCollectionFollowsTheLoweredLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(1000, 1000)
		n.upload(45)
		if garbage := n.budget.garbage.Load(); n.dropped < 12 || garbage > MinLimit/4 {
			t.Errorf("%d dropped bodies have left %d MiB of garbage", n.dropped, garbage/mib)
		}
	})
}

func TestRuntimeSizeFollowsTheHeap(t *testing.T) {
	debug.FreeOSMemory()
	before := runtimeSize()

	block := make([]byte, 64*mib)
	grown := runtimeSize()
	runtime.KeepAlive(block)

	debug.FreeOSMemory()
	if after := runtimeSize(); grown < before+48*mib || after > grown-48*mib {
		t.Errorf("%d MiB before a block of 64 MiB, %d with it, and %d after its release", before/mib, grown/mib, after/mib)
	}
}

func TestFormPassesAFullBudget(t *testing.T) {
	tests := []struct {
		name           string
		length         int64
		sameConnection bool
	}{
		{"a form", 500, false},
		{"a form beside its visitor's uploads", 500, true},
		{"a gRPC call, whose length is unknown", unknownLength, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(1000, 1000)
				n.upload(100)
				conn := &Conn{Budget: n.budget}
				if test.sameConnection {
					conn = n.conn
				}

				form := open(conn, test.length, 500)
				conn.Receive(500)
				n.upload(100)
				if form.IsDropped() || n.dropped == 0 {
					t.Errorf("the form is dropped: %t, and %d uploads are; want only uploads", form.IsDropped(), n.dropped)
				}
			})
		})
	}
}
