package anywhere

import (
	"strings"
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

	r.servesWhileLocked(manager, untouched)
}

// servesWhileLocked restarts the daemon of the only manager with autolock. Its tunnel must run before the unlock, but not after a reboot.
func (r *rig) servesWhileLocked(manager, worker int) {
	r.t.Helper()
	r.run(manager, "skein swarm update --autolock")
	key := r.run(manager, "skein swarm unlock-key -q")
	r.says("cat "+r.Nodes[manager].StateDir+"/cluster/keys.json", `"Locked":true`)

	const state = "skein info --format '{{.Swarm.LocalNodeState}}'"
	r.restart(manager)
	r.says(state, "locked")
	r.unreadable(func() { r.reaches(worker, len(r.Nodes)) })
	r.run(manager, "echo %s | skein swarm unlock", key)
	r.allConnect()

	// A development node keeps its network devices without power, which a real machine does not.
	r.must(r.Kill(r.Nodes[manager]))
	r.sh(r.Nodes[manager].Namespace, "ip link delete skein-mesh")
	r.must(r.Start(r.t.Context(), r.Nodes[manager]))
	r.says(state, "locked")
	if devices := r.sh(r.Nodes[manager].Namespace, "ip -brief link"); strings.Contains(devices, "skein-wg") {
		r.t.Errorf("a locked manager has started its tunnel after a reboot:\n%s", devices)
	}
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
