package protect

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strconv"

	"golang.org/x/sys/unix"

	"skein/runtime/cgroup"
)

// Work that can be repeated yields to the apps: the steps of builds, and restic. It runs in a cgroup beside the containers, with these values.
const (
	// YieldingOOMScore is the highest score, so the kernel kills such work first.
	YieldingOOMScore = 1000
	// YieldingCPUShares is an eighth of a container's default, and a fifth on cgroup v2. With the least weight, a backup would never end
	// on a busy node.
	YieldingCPUShares = 128
)

// yieldingGroup is a name that no container can have.
const yieldingGroup = "_yielding"

// Yield takes the inherited protections from a child that has just been started, and makes it yield to the containers below parent. The
// caller must not wait for the child before Yield returns.
func Yield(parent string, child *os.Process) error {
	// A move between cgroups takes milliseconds, and processes that the child started meanwhile would stay behind.
	if err := child.Signal(unix.SIGSTOP); err != nil {
		return err
	}
	group := path.Join(parent, yieldingGroup)
	return errors.Join(
		os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", child.Pid), []byte(strconv.Itoa(YieldingOOMScore)), 0),
		cgroup.Weigh(group, YieldingCPUShares),
		cgroup.Join(group, child.Pid),
		child.Signal(unix.SIGCONT),
	)
}
