package liveness_test

import (
	"bytes"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// The key is replaced in three steps while packets of every kind of nonsense arrive: those who were told go on with each other, and a node that
// was not told is out. Until then it may say of others that they are dead, because it cannot read what they answer.
func TestKeysChangeUnderGarbage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &wire{nodes: map[string]*port{}}
		var ports []*port
		for i := 1; i <= 5; i++ {
			ports = append(ports, w.node(t, i))
		}
		stop := make(chan struct{})
		go garbage(w, stop)
		time.Sleep(20 * time.Second)
		awaitMembership(t, ports)

		old, fresh := make([]byte, 32), bytes.Repeat([]byte{7}, 32)
		for _, keys := range [][][]byte{{old, fresh}, {fresh, old}, {fresh}} {
			for _, p := range ports[:4] {
				if err := p.l.SetKeys(keys); err != nil {
					t.Fatal(err)
				}
				time.Sleep(500 * time.Millisecond) // not all at once
			}
			time.Sleep(time.Second)
		}
		began := time.Now()
		time.Sleep(20 * time.Second)
		for i, p := range ports[:4] {
			for _, id := range []string{"n1", "n2", "n3", "n4"} {
				if at, dead := p.diedAt(id); dead && at.After(began) {
					t.Errorf("n%d was told that %s is dead", i+1, id)
				}
			}
			if at, dead := p.diedAt("n5"); !dead || at.Sub(began) > 10*time.Second {
				t.Errorf("n%d still listens to n5, which does not know the key", i+1)
			}
		}

		awaitMembership(t, ports[:4])
		cut := time.Now()
		w.mu.Lock()
		ports[3].cut = true
		w.mu.Unlock()
		time.Sleep(10 * time.Second)
		for i, p := range ports[:3] {
			if at, _ := p.diedAt("n4"); !at.After(cut) {
				t.Errorf("n%d was not told that n4 died: it was no member any more", i+1)
			}
		}
		for _, bad := range [][][]byte{nil, {[]byte("short")}, {fresh, nil}} {
			if ports[0].l.SetKeys(bad) == nil {
				t.Errorf("keys %v were taken", bad)
			}
		}
		close(stop)
		for _, p := range ports {
			p.cancel()
			<-p.stopped
		}
		time.Sleep(time.Minute) // memberlist's timers end
	})
}

// awaitMembership waits until each node knows all the others. Gossip goes to random peers, so about one run in 500 has a node that
// misses a join, or the denial of a death. memberlist repairs that by comparing whole lists with a random peer every 30 seconds.
func awaitMembership(t *testing.T, ports []*port) {
	t.Helper()

	deadline := time.Now().Add(5 * time.Minute)
	for i, p := range ports {
		for len(p.l.Ping(t.Context())) != len(ports)-1 {
			if time.Now().After(deadline) {
				t.Fatalf("n%d has the peers %v, want %d", i+1, p.l.Ping(t.Context()), len(ports)-1)
			}
			time.Sleep(time.Second)
		}
	}
}

// garbage sends packets that no member sends, to all, as fast as memberlist gossips.
func garbage(w *wire, stop chan struct{}) {
	noise := rand.NewChaCha8([32]byte{})
	for {
		select {
		case <-stop:
			return
		case <-time.After(20 * time.Millisecond):
		}
		b := make([]byte, []int{0, 1, 16, 200, 1400, 65_000}[rand.IntN(6)])
		_, _ = noise.Read(b) // It never fails.
		if len(b) > 0 {
			b[0] = byte(rand.IntN(14)) // memberlist's kinds of messages, in clear
		}
		w.mu.Lock()
		for _, o := range w.nodes {
			select {
			case o.in <- packet{b, &net.UDPAddr{IP: net.IPv4(203, 0, 113, 9), Port: 9}}:
			default:
			}
		}
		w.mu.Unlock()
	}
}
