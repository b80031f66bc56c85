package underlay

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"skein/agent"
	"skein/manager/api"
)

// finding is when the tunnel finds a relayed path to a node, and when a direct one. Zero is never.
type finding struct{ relayed, direct time.Duration }

// searching is a tunnel that finds its paths as time passes. Node 1 is the relay.
type searching struct {
	machine
	began time.Time
	finds map[uint32]finding
}

func (s *searching) RelayTo(node uint32) (uint32, bool) {
	hasCome := func(at time.Duration) bool { return at != 0 && time.Since(s.began) >= at }
	if hasCome(s.finds[node].direct) {
		return 0, true
	}
	if hasCome(s.finds[node].relayed) {
		return 1, true
	}
	return 0, false
}

func TestRelayedManagers(t *testing.T) {
	const firstManager, secondManager, worker, self = 1, 2, 3, 4
	type finds = map[uint32]finding
	open := finding{direct: 100 * time.Millisecond}
	closed := finding{relayed: 2 * time.Second}

	for _, test := range []struct {
		name     string
		isPlain  bool
		tablesAt time.Duration
		finds    finds
		want     []RelayedPath
		within   time.Duration
	}{
		{name: "plain text", isPlain: true},
		{name: "open ports", finds: finds{firstManager: open, secondManager: open}, within: open.direct},
		{name: "a manager is down", finds: finds{secondManager: open}, within: open.direct},
		{name: "two workers behind NAT", finds: finds{firstManager: open, worker: closed}, within: open.direct},
		{name: "relayed at first", finds: finds{firstManager: {relayed: 2 * time.Second, direct: 4 * time.Second}}, within: 4 * time.Second},
		{name: "no path at all", within: findWithin},
		{name: "a closed port", finds: finds{firstManager: closed, secondManager: closed, worker: closed},
			want: []RelayedPath{{Manager: "n1", Relay: "n1"}, {Manager: "n2", Relay: "n1"}}, within: 5 * time.Second},
		{name: "a closed port, and late tables", tablesAt: time.Second, finds: finds{firstManager: closed},
			want: []RelayedPath{{Manager: "n1", Relay: "n1"}}, within: 5 * time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mesh := agent.Table{Underlay: &api.Underlay{Encryption: api.Encryption_ON}}
				if test.isPlain {
					mesh.Underlay.Encryption = api.Encryption_OFF
				}
				for i := uint32(1); i <= self; i++ {
					mesh.Nodes = mesh.Nodes.With(i, &api.NodeEndpoint{Index: i, NodeId: fmt.Sprint(i), Hostname: fmt.Sprint("n", i)})
				}
				mesh.Nodes.Get(firstManager).RelayAddr = "first"
				mesh.Nodes.Get(secondManager).RelayAddr = "second"

				tunnel := &searching{began: time.Now(), finds: test.finds}
				u := New(Config{Network: tunnel, Tunnel: tunnel})
				time.AfterFunc(test.tablesAt, func() {
					u.SetTables(t.Context(), agent.Tables{NodeIndex: self, MeshPool: "10.192.0.0/10", Mesh: mesh})
				})
				synctest.Wait()

				got, err := u.RelayedManagers(t.Context())
				if err != nil || !slices.Equal(got, test.want) {
					t.Errorf("got %v and %v, want %v", got, err, test.want)
				}
				if took := time.Since(tunnel.began); took > test.within {
					t.Errorf("it took %v, want at most %v", took, test.within)
				}
			})
		})
	}
}
