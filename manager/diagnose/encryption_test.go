package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/site"
)

func TestPlainTextIsAProblemUnlessChosen(t *testing.T) {
	const private, public = "10.0.0.1", "203.0.113.1"
	off := map[string]string{site.LabelEncryption: "off"}
	switchedBack := map[string]string{site.LabelEncryption: "off", site.LabelSwitchedBack: "yes"}

	for _, tt := range []struct {
		name      string
		row       endpoint.NetStatusRow
		alone     bool
		labels    map[string]string
		isProblem bool
		want      string // in the only finding
	}{
		{name: "no kernel module", row: endpoint.NetStatusRow{Addr: private, Live: true}, isProblem: true, want: "kernel module wireguard: without it, the daemon encrypts"},
		{name: "no WireGuard at all", row: endpoint.NetStatusRow{Addr: public, CannotEncrypt: "no TUN"}, isProblem: true, want: "no TUN"},
		{name: "a node is down", row: endpoint.NetStatusRow{Addr: private}, isProblem: true, want: "is down"},
		{name: "an upgrade was killed on its way back", row: endpoint.NetStatusRow{Addr: private}, labels: switchedBack, isProblem: true, want: "UDP 51840"},
		{name: "one node", row: endpoint.NetStatusRow{Addr: public}, alone: true},
		{name: "chosen on private addresses", row: endpoint.NetStatusRow{Addr: private}, labels: off},
		{name: "chosen behind a carrier's NAT", row: endpoint.NetStatusRow{Addr: "100.100.0.1"}, labels: off},
		{name: "chosen on public addresses", row: endpoint.NetStatusRow{Addr: public, CannotEncrypt: "no TUN"}, labels: off, want: "no TUN"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.row.Table = api.MeshTable
			tt.row.Encryption = "off"
			rows := []endpoint.NetStatusRow{tt.row, tt.row}
			if tt.alone {
				rows = rows[:1]
			}

			found := checkEncryption(rows, []swarm.Node{{}}, func() map[string]string { return tt.labels })
			if tt.want == "" {
				if len(found) > 0 {
					t.Errorf("got %+v, want nothing", found)
				}
				return
			}
			if len(found) != 1 || (found[0].Severity == checkup.Problem) != tt.isProblem || !strings.Contains(fmt.Sprint(found), tt.want) {
				t.Errorf("got %+v, want %q", found, tt.want)
			}
		})
	}
}

func TestCheckEncryption(t *testing.T) {
	for _, c := range []struct {
		both endpoint.NetStatusRow
		want string
	}{
		{endpoint.NetStatusRow{Addr: "203.0.113.1", Encryption: "on"}, "[]"},
		{endpoint.NetStatusRow{Addr: "203.0.113.1", Encryption: "off"}, "set encryption=on"},
		{endpoint.NetStatusRow{Addr: "2001:db8::1", Encryption: "on", Site: "x", PlainSite: true}, "unset encryption.plain-sites"},
		{endpoint.NetStatusRow{Addr: "10.0.0.1", Encryption: "starting", WaitsFor: []string{"b"}}, "does not reach b"},
	} {
		c.both.Table = api.MeshTable
		if got := fmt.Sprint(checkEncryption([]endpoint.NetStatusRow{c.both, c.both}, nil, func() map[string]string { return nil })); !strings.Contains(got, c.want) || (c.want == "[]") != (got == "[]") {
			t.Errorf("%+v: %s, want %s", c.both, got, c.want)
		}
	}
}
