package overlay

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
)

func TestNamesOfUnreadyTasks(t *testing.T) {
	type states = []EndpointState
	vip := netip.MustParseAddr("10.0.0.100")
	several := Service{VIP4: vip}
	single := Service{VIP4: vip, SingleReplica: true}
	roundRobin := Service{DNSRR: true}
	singleRoundRobin := Service{DNSRR: true, SingleReplica: true}
	for _, tt := range []struct {
		name    string
		service Service
		tasks   states // their addresses end in 1, 2, …; all have the host name "member"
		lookup  string
		want    string // the ends of the addresses
		leadsTo byte   // the unready task behind the service's names; 0: none
	}{
		{"host name while starting", several, states{Starting}, "member", "[1]", 0},
		{"host name while draining", several, states{Draining}, "member.net", "[1]", 0},
		{"host name on a node that is down", several, states{Lost}, "member", "[1]", 0},
		{"no host name before its start", several, states{Waiting}, "member", "[]", 0},
		{"a VIP refuses during the restart delay", single, states{Waiting}, "db", "[100]", 0},
		{"a ready task wins", several, states{Draining, Ready, Starting}, "member", "[2]", 0},
		{"the old task keeps it to its end", several, states{Starting, Draining}, "member", "[2]", 0},
		{"the successor of a lost task gets it", several, states{Lost, Starting}, "member", "[2]", 0},
		{"tasks.NAME follows readiness", single, states{Starting}, "tasks.db", "[]", 1},
		{"round robin follows readiness", roundRobin, states{Starting}, "db", "[]", 0},
		{"a single replica keeps its VIP", single, states{Starting}, "db", "[100]", 1},
		{"not beside a ready task", single, states{Ready, Starting}, "db", "[100]", 0},
		{"a VIP lets a task drain", single, states{Draining, Starting}, "db", "[100]", 0},
		{"a VIP avoids a node that is down", single, states{Lost}, "db", "[100]", 0},
		{"autoscaled", single, states{Starting, Starting}, "db", "[100]", 0},
		{"a single replica without a VIP", singleRoundRobin, states{Starting}, "db", "[1]", 1},
		{"the same while draining", singleRoundRobin, states{Draining, Starting}, "db", "[1]", 1},
		{"an alias that a ready service has too", single, states{Starting}, "shared", "[200]", 1},
		{"the same without a VIP", singleRoundRobin, states{Starting}, "shared", "[200]", 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.service.ID = "db"
			tt.service.Names = []string{"db", "shared"}
			nw := Network{ID: "net", Name: "net"}
			nw.PutServices(tt.service, Service{ID: "other", Names: []string{"shared"}, VIP4: netip.MustParseAddr("10.0.0.200")})
			nw.PutEndpoints(Endpoint{ServiceID: "other", State: Ready, Addr4: netip.MustParseAddr("10.0.0.201")})
			for i, state := range tt.tasks {
				address := netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})
				nw.PutEndpoints(Endpoint{ID: address.String(), ServiceID: "db", State: state, Addr4: address, Names: []string{"member"}})
			}
			r := resolver{cfg: &Config{Networks: []Network{nw}}}
			r.updateDirectories()
			client := Sandbox{Legs: []Leg{{NetworkID: "net"}}, Gateway4: netip.MustParseAddr("10.192.0.2"), Gateway6: netip.MustParseAddr("fd00::2")}

			record, _ := r.view(client, nil).Lookup(tt.lookup)
			var got []byte
			for _, address := range record.Addrs {
				got = append(got, address.As4()[3])
			}
			if fmt.Sprint(got) != tt.want {
				t.Errorf("%s resolves to %v, want %s", tt.lookup, got, tt.want)
			}
			var leadsTo byte
			if task := unreadyReplica(&tt.service, r.directories["net"].tasks); task != nil {
				leadsTo = task.Addr4.As4()[3]
			}
			if leadsTo != tt.leadsTo {
				t.Errorf("the service leads to the unready task %d, want %d", leadsTo, tt.leadsTo)
			}
		})
	}
}

func TestNamesForATaskThatAwaitsAListener(t *testing.T) {
	const ready, awaits, alsoAwaits, checked, vip = 1, 2, 3, 4, 100 // the ends of their addresses
	address := func(end byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, end}) }
	nw := Network{ID: "net", Name: "net"}
	nw.PutServices(Service{ID: "app", Names: []string{"app"}, VIP4: address(vip)})
	nw.PutEndpoints(
		Endpoint{ID: "a", ServiceID: "app", Addr4: address(ready), State: Ready},
		Endpoint{ID: "b", ServiceID: "app", Addr4: address(awaits), State: Starting, AwaitsListener: true},
		Endpoint{ID: "c", ServiceID: "app", Addr4: address(alsoAwaits), State: Starting, AwaitsListener: true},
		Endpoint{ID: "d", ServiceID: "app", Addr4: address(checked), State: Starting},
	)
	r := resolver{cfg: &Config{Networks: []Network{nw}}}
	r.updateDirectories()

	for _, tt := range []struct {
		name   string
		client byte
		lookup string
		want   []byte
	}{
		{"it finds itself and its batch", awaits, "tasks.app", []byte{ready, awaits, alsoAwaits}},
		{"it reaches its siblings by the VIP", awaits, "app", []byte{vip}},
		{"a ready task does not find it", ready, "tasks.app", []byte{ready}},
		{"nor does one with a health check", checked, "tasks.app", []byte{ready}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			leg := Leg{NetworkID: "net", Addr4: netip.PrefixFrom(address(tt.client), 24)}
			client := Sandbox{Legs: []Leg{leg}, Gateway4: netip.MustParseAddr("10.192.0.2"), Gateway6: netip.MustParseAddr("fd00::2")}

			record, _ := r.view(client, nil).Lookup(tt.lookup)
			var got []byte
			for _, a := range record.Addrs {
				got = append(got, a.As4()[3])
			}
			slices.Sort(got)
			if !slices.Equal(got, tt.want) {
				t.Errorf("%s resolves to %v, want %v", tt.lookup, got, tt.want)
			}
		})
	}
}
