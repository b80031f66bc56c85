package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"skein/runtime/cgroup"
)

// withOwnShare gives this process as much of the processors as all development clusters have. Without that, its visitors stall for
// seconds on a busy machine, and then arrive all at once.
func (b *bench) withOwnShare(run func() error) (err error) {
	const shares = 16 << 10

	origin, err := ownCPUGroup()
	if err != nil {
		return err
	}

	group := "/skein-bench-visitors-" + b.opts.name
	if err := cgroup.Weigh(group, shares); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, enterCPUGroup(origin), cgroup.RemoveEmpty(group)) }()

	if err := enterCPUGroup(group); err != nil {
		return err
	}
	return run()
}

func enterCPUGroup(name string) error {
	return os.WriteFile(filepath.Join(groupPath("cpu", name), "cgroup.procs"), []byte(strconv.Itoa(os.Getpid())), 0)
}

func ownCPUGroup() (string, error) {
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}

	// The line of cgroup v2 names no controller, and comes last.
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")
		if controllers == "" || slices.Contains(strings.Split(controllers, ","), "cpu") {
			return path, nil
		}
	}
	return "", errors.New("this process has no cgroup for the processor")
}
