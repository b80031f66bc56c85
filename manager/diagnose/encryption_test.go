package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
)

func TestPlainTextIsAProblemUnlessChosen(t *testing.T) {
	node := endpoint.NetStatusRow{Table: api.MeshTable, Hostname: "a", Addr: "203.0.113.1", Encryption: "off", CannotEncrypt: "no TUN"}
	for label, isProblem := range map[string]bool{"": true, "off": false} {
		found := checkEncryption([]endpoint.NetStatusRow{node, node}, func() map[string]string { return map[string]string{"skein.encryption": label} })
		if len(found) != 1 || (found[0].Severity == checkup.Problem) != isProblem || !strings.Contains(fmt.Sprint(found[0].Details), node.CannotEncrypt) {
			t.Errorf("encryption=%s: %+v", label, found)
		}
	}
}

func TestCheckEncryption(t *testing.T) {
	for _, c := range []struct {
		both endpoint.NetStatusRow
		want string
	}{
		{endpoint.NetStatusRow{Addr: "10.0.0.1", Encryption: "off"}, "[]"},
		{endpoint.NetStatusRow{Addr: "100.100.0.1", Encryption: "off"}, "[]"},
		{endpoint.NetStatusRow{Addr: "203.0.113.1", Encryption: "on"}, "[]"},
		{endpoint.NetStatusRow{Addr: "203.0.113.1", Encryption: "off"}, "set encryption=on"},
		{endpoint.NetStatusRow{Addr: "2001:db8::1", Encryption: "on", Site: "x", PlainSite: true}, "unset encryption.plain-sites"},
		{endpoint.NetStatusRow{Addr: "10.0.0.1", Encryption: "starting", WaitsFor: []string{"b"}}, "does not reach b"},
	} {
		c.both.Table = api.MeshTable
		if got := fmt.Sprint(checkEncryption([]endpoint.NetStatusRow{c.both, c.both}, func() map[string]string { return nil })); !strings.Contains(got, c.want) || (c.want == "[]") != (got == "[]") {
			t.Errorf("%+v: %s, want %s", c.both, got, c.want)
		}
	}
}
