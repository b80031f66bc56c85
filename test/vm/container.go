package main

import (
	"os"
	"syscall"

	"skein/runtime/cgroup"
)

// likeDocker runs its arguments, after checking that the container has what makes "docker run --privileged" a hard place for Skein.
const likeDocker = `
	fail() { echo "the container $1"; exit 1; }
	grep -q '^[^ ]* / overlay ' /proc/mounts || fail "is not on overlayfs"
	test -e /sys/fs/cgroup/cgroup.type || fail "sees the machine's root cgroup"
	grep -qx 1 /sys/fs/cgroup/cgroup.procs || fail "does not start in the root of its cgroup namespace"
	"$@"
	exit $?`

// inContainer returns a command that runs words in the folder dir of a new privileged container, which has the guest's programs.
func (g *guest) inContainer(dir string, words ...string) []string {
	return g.inContainerWith(nil, dir, words...)
}

// inContainerWith is inContainer with more of the guest's files and folders.
func (g *guest) inContainerWith(shared []string, dir string, words ...string) []string {
	run := []string{"/bin/skein", "-H", "unix://" + g.socket, "run", "--rm", "--privileged", "--workdir", dir}
	for _, file := range append([]string{"/bin/skein", webApp, "/init", "/etc/group", "/bb.tar"}, shared...) {
		if exists(file) {
			run = append(run, "-v", file+":"+file)
		}
	}

	run = append(run, "bb", "sh", "-c", likeDocker, "sh")
	return append(run, words...)
}

// execInLeaf prepares a container's cgroups as test/run does, and becomes the command.
func execInLeaf(words []string) error {
	if err := cgroup.VacateRoot(); err != nil {
		return err
	}
	return syscall.Exec(words[0], words, os.Environ())
}
