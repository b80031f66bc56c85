package link

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// openFiles counts the descriptors of this process below /proc/sys.
func openFiles(t *testing.T) (n int) {
	t.Helper()
	files, err := filepath.Glob("/proc/self/fd/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if target, _ := os.Readlink(f); strings.HasPrefix(target, "/proc/sys/") {
			n++
		}
	}
	return n
}

func TestSysctlMonitor(t *testing.T) {
	write := func(key, value string) func(*NS, *Conn) error {
		return func(ns *NS, _ *Conn) error { return ns.Sysctl(map[string]string{key: value}) }
	}
	changes := map[string]func(*NS, *Conn) error{
		"a setting of the namespace": write("ipv4/ip_default_ttl", "9"),
		"a setting of a device":      write(RouteLocalnet.Key("b0"), "1"),
		"a proxy delay":              write(ProxyDelayKey("b0"), "1"),
		"a device goes":              func(_ *NS, c *Conn) error { return c.DelLink("b0") },
		"a missing file appears":     func(_ *NS, c *Conn) error { return c.AddBridge(End{Name: "b1"}) },
	}
	for name, change := range changes {
		for _, tc := range []struct{ keepBelow, open int }{{3, 0}, {1000, 3}} {
			t.Run(name, func(t *testing.T) {
				ns, c := testNS(t)
				m := monitorOfBridge(t, ns, c)
				m.keepBelow = uint64(tc.keepBelow)
				before := openFiles(t)
				for range 2 {
					if m.Changed() {
						t.Fatal("reports a change before any")
					}
				}
				if kept := openFiles(t) - before; kept != tc.open {
					t.Errorf("keeps %d files open below descriptor %d, want %d", kept, tc.keepBelow, tc.open)
				}
				if err := change(ns, c); err != nil {
					t.Fatal(err)
				}
				if !m.Changed() {
					t.Errorf("misses the change with %d files open", tc.open)
				}
				m.Close()
				if after := openFiles(t); after > before {
					t.Errorf("leaves %d files open", after-before)
				}
			})
		}
	}
}

// monitorOfBridge makes the bridge b0, and watches three settings that exist and one of b1.
func monitorOfBridge(t *testing.T, ns *NS, c *Conn) *SysctlMonitor {
	t.Helper()
	if err := c.AddBridge(End{Name: "b0"}); err != nil {
		t.Fatal(err)
	}
	b0, err := c.Link("b0")
	if err != nil {
		t.Fatal(err)
	}
	a := NewAudit(true)
	ns.Watch(a)
	c.Watch(a)
	defer ns.Watch(nil)
	defer c.Watch(nil)
	err = c.DeviceSysctl(b0.Index, map[string]string{RouteLocalnet.Key("b0"): "0", ProxyDelayKey("b0"): "80"})
	if err == nil {
		err = ns.Sysctl(map[string]string{"ipv4/ip_default_ttl": "64", RouteLocalnet.Key("b1") + "?": "0"})
	}
	if found, _ := a.Findings(); err != nil || len(found) > 0 {
		t.Fatal(found, err)
	}
	return a.MonitorSysctls()
}
