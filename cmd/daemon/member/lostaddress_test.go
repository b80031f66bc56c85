package member

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

func TestJudgeAddress(t *testing.T) {
	addr := netip.MustParseAddr
	eth0 := addressHome{Device: "eth0"}
	floating := addressHome{Device: "eth0", Others: []netip.Addr{addr("10.0.0.50")}}
	keeps := addressVerdict{state: addressLost}
	takes := func(text string) addressVerdict {
		return addressVerdict{state: addressLost, successor: addr(text), move: true}
	}
	const long = 2 * time.Minute
	for _, c := range []struct {
		name, advertised string
		home             addressHome
		present          string
		goneFor          time.Duration
		want             addressVerdict
	}{
		{"still there", "10.0.0.2", eth0, "eth0=10.0.0.2", long, addressVerdict{home: eth0}},
		{"older state learns the device", "10.0.0.2", addressHome{}, "eth0=10.0.0.2 eth0=10.0.0.50", 0, addressVerdict{home: floating}},
		{"the device was renamed", "10.0.0.2", addressHome{Device: "ens3"}, "eth0=10.0.0.2", long, addressVerdict{home: eth0}},
		{"behind NAT, or lost by an older version", "10.0.0.2", addressHome{}, "eth0=10.0.0.3", long, addressVerdict{state: addressUnseen}},
		{"it may still come", "10.0.0.2", eth0, "eth0=10.0.0.3", long - time.Second, addressVerdict{state: addressLost, successor: addr("10.0.0.3")}},
		{"another private one", "10.0.0.2", eth0, "eth0=10.0.0.3 eth0=fd00::3 eth1=10.1.0.3", long, takes("10.0.0.3")},
		{"another public one", "203.0.113.2", eth0, "eth0=203.0.113.3 eth0=10.0.0.3", long, takes("203.0.113.3")},
		{"IPv6", "fd00::2", eth0, "eth0=fd00::3 eth0=fe80::1 eth0=10.0.0.3", long, takes("fd00::3")},
		{"only on another device", "10.0.0.2", eth0, "eth1=10.0.0.3", long, keeps},
		{"public for private", "10.0.0.2", eth0, "eth0=203.0.113.3", long, keeps},
		{"private for public", "203.0.113.2", eth0, "eth0=10.0.0.3", long, keeps},
		{"DHCP has failed", "10.0.0.2", eth0, "eth0=169.254.7.7", long, keeps},
		{"two new ones", "10.0.0.2", eth0, "eth0=10.0.0.3 eth0=10.0.0.4", long, keeps},
		{"only the floating one is left", "10.0.0.2", floating, "eth0=10.0.0.50", long, keeps},
		{"a new one beside the floating one", "10.0.0.2", floating, "eth0=10.0.0.50 eth0=10.0.0.3", long, takes("10.0.0.3")},
	} {
		var present []deviceAddr
		for pair := range strings.FieldsSeq(c.present) {
			device, text, _ := strings.Cut(pair, "=")
			present = append(present, deviceAddr{addr: addr(text), device: device})
		}
		if got := judgeAddress(addr(c.advertised), c.home, present, c.goneFor); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestOlderSettingsLearnTheDevice(t *testing.T) {
	m := idle(t, Config{})
	must(0, m.saveSettings(settings{Listen: "0.0.0.0:2377", RPCAddr: "127.0.0.1:2377", Underlay: "127.0.0.1"}))
	settled := m.settleAddress(0)
	if s := must(m.loadSettings()); !settled || s.Home.Device != "lo" {
		t.Errorf("settled: %t, with %+v", settled, s)
	}
}

func TestManagerTakesAnotherAddress(t *testing.T) {
	m := founded(t, swarm.InitRequest{})
	successor := netip.MustParseAddrPort(newMachine(t).addr).Addr()
	m.op.Lock()
	m.cfg.AdvertiseAddr = ""
	m.takeAddress(m.current().settings, successor)
	m.op.Unlock()
	m.ok(m.current().joined(t.Context()))
	if s := must(m.loadSettings()); m.info().NodeAddr != successor.String() || s.Underlay != successor.String() || s.Listen != s.RPCAddr {
		t.Errorf("the node is at %s with %+v, want %s", m.info().NodeAddr, s, successor)
	}
}
