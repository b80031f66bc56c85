package dev

import (
	"os"

	"golang.org/x/sys/unix"
)

// unshareMounts gives this thread a mount namespace that its parent can bind to a file.
//
// The kernel binds only a namespace with a higher ID than the caller's. Linux 6.18 takes IDs from a range for each processor, so a later
// namespace can have a lower one. On the processor that has made the caller's, IDs only grow.
func unshareMounts() error {
	parent, hasID := mountNamespaceID()
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil || !hasID {
		return err
	}

	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return err
	}

	const maxProcessors = 1024 // of a CPUSet
	for processor := range maxProcessors {
		if own, _ := mountNamespaceID(); own > parent {
			break
		}
		if !allowed.IsSet(processor) {
			continue
		}

		if err := unshareMountsOn(processor); err != nil {
			return err
		}
	}
	return unix.SchedSetaffinity(0, &allowed)
}

func unshareMountsOn(processor int) error {
	var only unix.CPUSet
	only.Set(processor)
	if err := unix.SchedSetaffinity(0, &only); err != nil {
		return err
	}
	return unix.Unshare(unix.CLONE_NEWNS)
}

// mountNamespaceID returns that of this thread. Kernels before 6.11 do not tell, and number them in order.
func mountNamespaceID() (id int, known bool) {
	namespace, err := os.Open("/proc/thread-self/ns/mnt")
	if err != nil {
		return 0, false
	}
	defer namespace.Close()

	id, err = unix.IoctlGetInt(int(namespace.Fd()), unix.NS_GET_MNTNS_ID)
	return id, err == nil
}
