package overlay

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestNamesOfTheOwnStackComeFirst(t *testing.T) {
	const proxy, private = 0, 1 // the client asks its networks in this order
	for _, tt := range []struct {
		name    string
		client  string        // its stack
		network byte          // of shop's database; that of staging is on proxy
		state   EndpointState // of shop's database
		lookup  string
		want    string // shop has the VIP 10 and the task 11, staging has 20 and 21
	}{
		{"a private database", "shop", private, Ready, "db", "[10.0.1.10]"},
		{"both on the shared network", "shop", proxy, Ready, "db", "[10.0.0.10]"},
		{"the other way round", "staging", proxy, Ready, "db", "[10.0.0.20]"},
		{"its tasks", "shop", proxy, Ready, "tasks.db", "[10.0.0.11]"},
		{"its host name", "shop", proxy, Ready, "primary", "[10.0.0.11]"},
		{"while it starts", "shop", proxy, Starting, "db", "[10.0.0.10]"},
		{"its host name while it starts", "shop", proxy, Starting, "primary", "[10.0.0.11]"},
		{"no tasks while it is down", "shop", proxy, Waiting, "tasks.db", "[]"},
		{"no host name while it is down", "shop", proxy, Waiting, "primary", "[]"},
		{"another stack by its full name", "shop", private, Ready, "staging_db", "[10.0.0.20]"},
		{"another stack by its network", "shop", private, Ready, "db.proxy", "[10.0.0.20]"},
		{"a third stack gets both", "traefik", proxy, Ready, "db", "[10.0.0.10 10.0.0.20]"},
		{"so does a service without a stack", "", proxy, Ready, "db", "[10.0.0.10 10.0.0.20]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			networks := []Network{{ID: "proxy", Name: "proxy"}, {ID: "private", Name: "private"}}
			add := func(network, vip byte, stack, name, hostname string, state EndpointState) Leg {
				nw := &networks[network]
				id := stack + "_" + name
				address := netip.AddrFrom4([4]byte{10, 0, network, vip})
				nw.PutServices(Service{ID: id, Stack: stack, Names: []string{id, name}, VIP4: address, SingleReplica: true})
				nw.PutEndpoints(Endpoint{ID: id, ServiceID: id, State: state, Addr4: address.Next(), Names: []string{hostname}})
				return Leg{NetworkID: nw.ID, Addr4: netip.PrefixFrom(address.Next(), 24)}
			}
			add(tt.network, 10, "shop", "db", "primary", tt.state)
			add(proxy, 20, "staging", "db", "primary", Ready)
			client := Sandbox{
				Legs:     []Leg{add(proxy, 30, tt.client, "app", "client", Ready), add(private, 30, tt.client, "app", "client", Ready)},
				Gateway4: netip.MustParseAddr("10.192.0.2"),
				Gateway6: netip.MustParseAddr("fd00::2"),
			}
			r := resolver{cfg: &Config{Networks: networks}}
			r.updateDirectories()

			record, _ := r.view(client, nil).Lookup(tt.lookup)
			if got := fmt.Sprint(record.Addrs); got != tt.want {
				t.Errorf("%s resolves to %s, want %s", tt.lookup, got, tt.want)
			}
		})
	}
}
