package probe

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"skein/overlay/ident"
)

// WatchEvery is the pause between two rounds of a Watcher that has no doubt to settle.
const WatchEvery = 2 * time.Second

const (
	// rotating is how many peers a round pings in turn, beside the two neighbours by index and those that failed before.
	rotating = 2
	// maxFailing ends the search for more silent peers. It bounds the cost of a round in a large cluster.
	maxFailing = 64
	// silentAfter is how many rounds in a row must fail. Counting rounds rather than seconds keeps a starved process from judging.
	silentAfter = 4
	// heardRounds is for how many rounds it counts that a peer's request arrived.
	heardRounds = 8
)

// silence is a peer that does not answer.
type silence struct {
	since    time.Time
	failures int // rounds in a row
	heardIn  int // the last of these in which one of its requests arrived; 0: none
}

func (s silence) heard() bool { return s.heardIn > 0 && s.failures-s.heardIn < heardRounds }

// Watcher finds the peers whose tunnel carries nothing. Their kernels answer its pings, so a daemon that is busy or restarts is not
// among them. It is safe for concurrent use, except that calls of Round and Close must not overlap.
type Watcher struct {
	ns      Namespace
	log     *slog.Logger
	changed chan struct{}
	tap     tap
	turn    int // how far the rotation has come

	mu      sync.Mutex
	failing map[uint32]silence
}

// NewWatcher returns a Watcher that sends its pings from ns.
func NewWatcher(ns Namespace, log *slog.Logger) *Watcher {
	return &Watcher{ns: ns, log: log, changed: make(chan struct{}, 1), failing: map[uint32]silence{}}
}

// Close releases the socket that stays open between rounds.
func (w *Watcher) Close() { w.tap.close() }

// Changed receives when Silent has another answer.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// Round pings some peers. It reports whether one is in doubt, so that the next round should follow at once.
func (w *Watcher) Round(ctx context.Context, t Tunnels) (inDoubt bool, err error) {
	var dead map[uint32]bool
	if len(t.Peers) > 0 {
		if dead, err = Dead(ctx, w.ns, t.Pool, w.choose(t)); err != nil {
			return false, err
		}
	}
	unheardBefore, unreachedBefore := w.Silent()
	senders := w.tap.senders()
	inDoubt = w.record(t, dead, func(peer uint32) bool { return senders[ident.NodeAddr(t.Pool, peer)] })
	if unheard, unreached := w.Silent(); !slices.Equal(unheard, unheardBefore) || !slices.Equal(unreached, unreachedBefore) {
		select {
		case w.changed <- struct{}{}:
		default:
		}
	}
	if len(dead) == 0 {
		w.tap.close()
		return false, nil
	}
	return inDoubt, w.tap.open(w.ns, t.Device)
}

// choose returns the peers of a round. The leader believes only what both ends of a tunnel say, so two neighbours always ping each other.
func (w *Watcher) choose(t Tunnels) []uint32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	var chosen []uint32
	for _, peer := range t.Peers {
		if _, failed := w.failing[peer.Index]; failed {
			chosen = append(chosen, peer.Index)
		}
	}
	count := len(t.Peers)
	next := max(0, slices.IndexFunc(t.Peers, func(peer ident.Node) bool { return peer.Index > t.Self }))
	chosen = append(chosen, t.Peers[next].Index, t.Peers[(next+count-1)%count].Index)
	if others := count - 2; others > 0 && len(w.failing) < maxFailing {
		for range rotating {
			w.turn = (w.turn + 1) % others
			chosen = append(chosen, t.Peers[(next+1+w.turn)%count].Index)
		}
	}
	slices.Sort(chosen)
	return slices.Compact(chosen)
}

// record takes the result of a round. It logs once when a tunnel stops working and once when it works again.
func (w *Watcher) record(t Tunnels, dead map[uint32]bool, heard func(peer uint32) bool) (inDoubt bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, peer := range t.Peers {
		s := w.failing[peer.Index]
		if !dead[peer.Index] {
			if s.failures >= silentAfter {
				w.log.Info("the tunnel to a node carries packets again", "node", peer.Hostname)
			}
			continue
		}
		s.failures++
		if s.failures == 1 {
			s.since = time.Now() // what was heard up to now may be from before the fault
		} else if heard(peer.Index) {
			s.heardIn = s.failures
		}
		w.failing[peer.Index] = s
		inDoubt = inDoubt || s.failures < silentAfter
		if s.failures == silentAfter {
			b := BlockedPath{Peer: peer, Port: t.portTo(peer), Heard: s.heard()}
			w.log.Warn("no packets pass through the tunnel to a node", "node", peer.Hostname, "address", peer.Underlay, "port", b.Port, "reason", b.State())
		}
	}
	maps.DeleteFunc(w.failing, func(peer uint32, _ silence) bool { return !dead[peer] })
	return inDoubt
}

// Silent returns the indexes of peers that do not answer: unheard if none of their packets arrive here, else unreached.
func (w *Watcher) Silent() (unheard, unreached []uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for peer, s := range w.failing {
		switch {
		case s.failures < silentAfter:
		case s.heard():
			unreached = append(unreached, peer)
		default:
			unheard = append(unheard, peer)
		}
	}
	slices.Sort(unheard)
	slices.Sort(unreached)
	return unheard, unreached
}

// SilentFor returns for how long a peer has not answered, 0 if it did when it was last asked.
func (w *Watcher) SilentFor(peer uint32) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s, failed := w.failing[peer]; failed {
		return time.Since(s.since)
	}
	return 0
}
