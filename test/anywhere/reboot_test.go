package anywhere

import (
	"testing"
	"time"

	"skein/test/lib/lab"
)

// A worker that boots while the only manager is off has its key and its peers' keys from its disk.
func TestRebootWithoutLeader(t *testing.T) {
	t.Parallel()
	const manager, untouched, rebooted = 0, 1, 2
	r := &rig{lab.New(t, "ar", 1, 2), t}
	r.run(manager, "skein cluster set encryption=on")
	r.deploy(manager, "")
	r.pathsAre(all("direct"))
	r.allConnect()

	r.must(r.Kill(r.Nodes[manager]))
	r.reboot(rebooted)
	began := time.Now()
	r.reaches(rebooted, 1) // It starts no task without a leader, so the other worker's responds.
	t.Logf("the rebooted worker serves after %v", time.Since(began).Round(100*time.Millisecond))

	// No task runs after both have booted, so the kernels have to show that the tunnel works.
	r.reboot(untouched, rebooted)
	r.pings(untouched, rebooted)
	r.pings(rebooted, untouched)

	r.must(r.Start(t.Context(), r.Nodes[manager]))
	r.pathsAre(all("direct"))
	r.allConnect()
}

// reboot cuts the power of the nodes, and then starts them.
func (r *rig) reboot(nodes ...int) {
	r.t.Helper()
	for _, node := range nodes {
		r.must(r.Kill(r.Nodes[node]))
	}
	for _, node := range nodes {
		r.must(r.Start(r.t.Context(), r.Nodes[node]))
	}
}
