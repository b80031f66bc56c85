package allocator

import (
	"net/netip"
	"testing"
	"time"
)

func TestReuseOfAReleasedAddress(t *testing.T) {
	const released, following = "10.0.0.2", "10.0.0.3"
	tests := []struct {
		name       string
		entries    []time.Duration // the times of later log entries, counted from the release
		rolledBack bool
		want       string
	}{
		{name: "at once", want: following},
		{name: "just before its quarantine ends", entries: []time.Duration{AddressRest - 1}, want: following},
		{name: "when its quarantine ends", entries: []time.Duration{AddressRest}, want: released},
		{name: "the clock has gone back", entries: []time.Duration{-time.Hour}, want: following},
		{name: "a quarantine after the clock went back", entries: []time.Duration{-time.Hour, -time.Hour + AddressRest}, want: released},
		{name: "the release was rolled back", entries: []time.Duration{AddressRest}, rolledBack: true, want: following},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			const releasedAt = int64(24 * time.Hour)
			journal := &Journal{}
			state := New(journal, nil, nil)
			addresses := newPool("web", netip.MustParsePrefix("10.0.0.0/24"), netip.Prefix{})
			state.pools["web"] = addresses
			state.Advance(releasedAt)
			first := takeAddress(t, state, addresses)

			beforeRelease := journal.Mark()
			state.give(addresses, "web", first, releasedAt)
			if test.rolledBack {
				journal.Rollback(beforeRelease)
			}
			for _, elapsed := range test.entries {
				state.Advance(releasedAt + int64(elapsed))
			}

			if got := takeAddress(t, state, addresses); got.String() != test.want {
				t.Errorf("the next address is %s, want %s", got, test.want)
			}
		})
	}
}

func takeAddress(t *testing.T, state *State, from *pool) netip.Addr {
	t.Helper()
	taken, err := state.take(from)
	if err != nil {
		t.Fatal(err)
	}
	return from.addr4(taken)
}
