package stack

import "testing"

func TestOptionsOfABridge(t *testing.T) {
	inDir(t)
	type outcome struct{ kept, refused, ipv6 bool }
	for option, want := range map[string]outcome{
		`enable_ipv6: "false"`:                 {},
		`enable_ipv6: "true"`:                  {ipv6: true},
		`bridge.name: br0`:                     {},
		`driver.mtu: 1400`:                     {kept: true},
		`bridge.enable_icc: "false"`:           {refused: true},
		`bridge.enable_ip_masquerade: "false"`: {refused: true},
		`bridge.host_binding_ipv4: 127.0.0.1`:  {refused: true},
	} {
		s := readText(t, "services: {a: {image: a}}\nnetworks: {default: {driver: bridge, driver_opts: {com.docker.network.%s}}}", option)
		n := s.Networks["default"]
		if got := (outcome{len(n.Options) > 0, len(s.Refused) > 0, orZero(n.EnableIPv6)}); got != want {
			t.Errorf("%s: got %+v, want %+v", option, got, want)
		}
	}
}
