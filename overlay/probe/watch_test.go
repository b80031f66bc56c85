package probe

import (
	"log/slog"
	"slices"
	"testing"

	"skein/overlay/ident"
)

func TestRoundsStaySmallAndReachEveryPeer(t *testing.T) {
	for _, c := range []struct{ nodes, self, before, after uint32 }{{2, 1, 2, 2}, {3, 3, 2, 1}, {5, 1, 5, 2}, {1000, 500, 499, 501}} {
		tunnels := Tunnels{Self: c.self}
		for i := range c.nodes {
			if i+1 != c.self {
				tunnels.Peers = append(tunnels.Peers, ident.Node{Index: i + 1})
			}
		}
		w := NewWatcher(nil, slog.New(slog.DiscardHandler))
		pinged := map[uint32]bool{}
		for range c.nodes / rotating {
			chosen := w.choose(tunnels)
			if len(chosen) > 2+rotating || !slices.Contains(chosen, c.before) || !slices.Contains(chosen, c.after) {
				t.Fatalf("%+v: a round pings %v", c, chosen)
			}
			for _, peer := range chosen {
				pinged[peer] = true
			}
		}
		if len(pinged) != len(tunnels.Peers) {
			t.Errorf("%+v: %d peers were pinged", c, len(pinged))
		}
	}
}

func TestSilence(t *testing.T) {
	// A letter for each round: the peer answers (a), is only heard (h), or nothing comes (-).
	for _, c := range []struct {
		rounds             string
		unheard, unreached int
	}{
		{"---", 0, 0},
		{"---a---", 0, 0},
		{"----", 1, 0},
		{"h---", 1, 0},
		{"-h--", 0, 1},
		{"-h--------", 1, 0},
		{"----a", 0, 0},
	} {
		w := NewWatcher(nil, slog.New(slog.DiscardHandler))
		for _, round := range c.rounds {
			w.record(Tunnels{Peers: []ident.Node{{Index: 2}}}, map[uint32]bool{2: round != 'a'}, func(uint32) bool { return round == 'h' })
		}
		if unheard, unreached := w.Silent(); len(unheard) != c.unheard || len(unreached) != c.unreached {
			t.Errorf("%s: unheard %v, unreached %v", c.rounds, unheard, unreached)
		}
	}
}
