package overlay

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	mdns "github.com/miekg/dns"
)

func TestHostnameThatIsAServiceName(t *testing.T) {
	const vip, task, otherVIP, other = "10.0.0.10", "10.0.0.11", "10.0.0.20", "10.0.0.21"
	plain := Service{Stack: "shop", VIP4: addr(vip), VIPOnly: true}
	stackless := Service{VIP4: addr(vip), VIPOnly: true}

	for _, test := range []struct {
		name             string
		service          Service
		hostname, client string
		want             []string
	}{
		{"the service's name", plain, "shop_api", other, []string{vip}},
		{"an alias", plain, "api", other, []string{vip}},
		{"in capitals", plain, "API", other, []string{vip}},
		{"outside a stack", stackless, "api", other, []string{vip}},
		{"the task itself", plain, "api", task, []string{vip, task}},
		{"the task itself outside a stack", stackless, "api", task, []string{vip, task}},
		{"a member of a set", Service{Stack: "shop", VIP4: addr(vip)}, "api", other, []string{vip, task}},
		{"dnsrr", Service{Stack: "shop", DNSRR: true}, "api", other, []string{task}},
		{"a name of its own", plain, "primary", other, []string{task}},
		{"another service's name", plain, "web", other, []string{task, otherVIP}},
	} {
		t.Run(test.name, func(t *testing.T) {
			service := test.service
			service.ID = "api"
			service.Names = []string{"shop_api", "api"}

			nw := Network{ID: "back", Name: "back", Subnet4: netip.MustParsePrefix("10.0.0.0/24")}
			nw.PutServices(service, Service{ID: "web", Stack: "shop", Names: []string{"web"}, VIP4: addr(otherVIP), VIPOnly: true})
			nw.PutEndpoints(
				Endpoint{ID: "t1", ServiceID: "api", State: Ready, Addr4: addr(task), Names: []string{"shop_api.1.t1", test.hostname}},
				Endpoint{ID: "t2", ServiceID: "web", State: Ready, Addr4: addr(other)},
			)
			r := resolver{cfg: &Config{Networks: []Network{nw}}}
			r.updateDirectories()

			leg := Leg{NetworkID: nw.ID, Addr4: netip.PrefixFrom(addr(test.client), 24)}
			view := r.view(Sandbox{Legs: []Leg{leg}, Gateway4: addr("10.192.0.2"), Gateway6: addr("fd00::2")}, nil)

			record, _ := view.Lookup(test.hostname)
			slices.SortFunc(record.Addrs, netip.Addr.Compare)
			if got := slices.Compact(record.Addrs); fmt.Sprint(got) != fmt.Sprint(test.want) {
				t.Errorf("%s resolves to %v, want %v", test.hostname, got, test.want)
			}

			// A program that admits its peer by name needs the address from which that peer connects.
			if peers, _ := view.Lookup("tasks.api"); !slices.Equal(peers.Addrs, []netip.Addr{addr(task)}) {
				t.Errorf("tasks.api resolves to %v, want %s", peers.Addrs, task)
			}

			reverse, found := view.Answer("11.0.0.10.in-addr.arpa", mdns.TypePTR)
			if !found || answers(reverse) != "shop_api.1.t1.back." {
				t.Errorf("the reverse lookup of the task gives %v", reverse)
			}
		})
	}
}
