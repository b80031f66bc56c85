package relayed

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/endpoint"
)

func TestUnexpected(t *testing.T) {
	type row = endpoint.NetStatusRow
	type paths = []endpoint.NetPath
	public, private := row{Addr: "203.0.113.1", Live: true}, row{Addr: "10.0.0.1", Live: true}
	atHome := row{Addr: "192.168.1.5", Live: true, BehindNAT: true}
	relayed := paths{{From: "b", To: "a", Relay: "m", Encrypted: true, Sent: 9}, {From: "a", To: "b", Relay: "m", Encrypted: true, Sent: 9}}

	for _, test := range []struct {
		name        string
		a, b, relay row
		paths       paths
		want        string
	}{
		{name: "public addresses", a: public, b: public, relay: public, paths: relayed, want: "a and b"},
		{name: "one private network", a: private, b: private, relay: private, paths: relayed, want: "a and b"},
		{name: "private addresses and a public manager", a: private, b: private, relay: public, paths: relayed},
		{name: "private addresses in two sites", a: private, b: row{Addr: "10.1.0.1", Live: true, Site: "far"}, relay: private, paths: relayed},
		{name: "a private and a public address", a: private, b: public, relay: private, paths: relayed},
		{name: "a worker at home", a: private, b: atHome, relay: private, paths: relayed},
		{name: "a node that is down", a: public, b: row{Addr: "203.0.113.2"}, relay: public, paths: relayed},
		{name: "a direct path", a: public, b: public, relay: public, paths: paths{{From: "a", To: "b", Encrypted: true, Sent: 9}}},
		{name: "a relay that carries nothing", a: public, b: public, relay: public, paths: paths{{From: "a", To: "b", Relay: "m", Encrypted: true, Sent: 9, Lost: 9}}},
		{name: "plain packets have passed", a: private, b: public, relay: public, paths: append(paths{{From: "a", To: "b", Sent: 9}}, relayed...), want: "a and b"},
		{name: "plain packets were lost", a: private, b: public, relay: public, paths: append(paths{{From: "a", To: "b", Sent: 9, Lost: 9}}, relayed...)},
	} {
		t.Run(test.name, func(t *testing.T) {
			var rows []row
			for name, node := range map[string]row{"a": test.a, "b": test.b, "m": test.relay} {
				node.Hostname = name
				node.Table = api.MeshTable
				rows = append(rows, node)
			}

			if got := Names(Unexpected(rows, test.paths)); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestClosedPortWarning(t *testing.T) {
	for _, test := range []struct {
		name  string
		paths []endpoint.NetPath
		want  string
	}{
		{name: "no paths"},
		{name: "direct", paths: []endpoint.NetPath{{From: "a", To: "b"}}},
		{name: "one is relayed", paths: []endpoint.NetPath{{From: "a", To: "b"}, {From: "c", To: "a", Relay: "a"}},
			want: "traffic is blocked on UDP 51840 between a and c, so a manager relays it, which is slow and stops when that manager does: " +
				"allow that port in the machines' firewalls, and in the provider's (a security group)"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := ClosedPortWarning(test.paths); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
