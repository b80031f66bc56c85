package crypt

import (
	"testing"
	"time"

	"skein/overlay/reach"
	"skein/overlay/wg"
)

func TestSuccessorTakesOver(t *testing.T) {
	old, successor := Key{Public: [32]byte{1}}, Key{Slot: 1, Public: [32]byte{2}}
	ownChange := time.Unix(1000, 0)
	before, after := ownChange.Add(-time.Second), ownChange.Add(time.Second)
	for _, c := range []struct {
		name                   string
		signsWith              Key
		withOld, withSuccessor time.Time
		want                   bool
	}{
		{name: "the peer still uses its old key", signsWith: old, withOld: before},
		{name: "the peer has begun the new session", signsWith: old, withOld: after, withSuccessor: after, want: true},
		{name: "both changed at once", signsWith: successor, withOld: before, want: true},
		{name: "the peer answered and then changed, both since the last look", signsWith: successor, withOld: after},
	} {
		secret := reach.Secret{1}
		p := &peer{
			Node:    Node{Keys: []Key{old, successor}},
			active:  old,
			pairs:   []pair{{theirs: c.signsWith, secret: secret}},
			status:  reach.Status{Secret: secret},
			session: session{after: ownChange},
		}
		have := wg.State{Peers: map[wg.Key]wg.Peer{old.Public: {Handshake: c.withOld}, successor.Public: {Handshake: c.withSuccessor}}}
		if got := p.successorTakesOver(have); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
