package cgroup

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"

	"skein/test/lib/skip"
)

// A pool that a burst has emptied stays empty until the burst ends.
func TestPoolInABurst(t *testing.T) {
	h, parent := host(t)
	if len(h.v1) == 0 {
		skip.Lacking(t, "cgroup v1")
	}
	synctest.Test(t, func(t *testing.T) {
		r := &specs.LinuxResources{Devices: []specs.LinuxDeviceCgroup{{Access: "rwm"}}}
		p, err := h.NewPool(parent, r.Devices)
		if err != nil {
			t.Fatal(err)
		}
		take := func(after time.Duration, ready bool) {
			t.Helper()
			synctest.Sleep(after)
			g := p.take(r)
			if (g != nil) != ready {
				t.Errorf("after %v: group %v, want one: %t", after, g, ready)
			}
			if g == nil {
				return
			}
			if err := g.Remove(); err != nil {
				t.Error(err)
			}
		}
		for range 2 * readyGroups {
			take(refillDelay, true)
		}
		for range readyGroups - 1 {
			take(0, true)
		}
		take(0, false)
		for range 3 {
			take(burstPause/2, false)
		}
		take(burstPause, true)
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
}
