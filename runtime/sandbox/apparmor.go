package sandbox

import (
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/runtime/zygote"
)

const profileName = "skein-default"

// Unconfined is the AppArmor profile of a process that takes none.
const Unconfined = "unconfined"

// profile forbids only sockets of the kernel's crypto API (CVE-2026-31431). Seccomp refuses them too, but it cannot read the arguments of
// socketcall, by which 32-bit programs open sockets.
//
// "file" makes each program inherit the profile. A process without a profile would get the one that the host has for the
// path that it executes, whatever program the image has there. Ubuntu's system bus refuses every client whose profile has no rule for D-Bus.
const profile = `profile ` + profileName + ` flags=(attach_disconnected,mediate_deleted) {
  file, network, capability, signal, ptrace, unix, dbus, mount, remount, umount, pivot_root, change_profile,
  deny network alg,
}
`

// LoadAppArmor has the host's containers run under one profile, if AppArmor is on. It replaces the profile of an earlier version, also
// for the containers that are running.
func (h *Host) LoadAppArmor() error {
	if on, _ := os.ReadFile("/sys/module/apparmor/parameters/enabled"); !strings.HasPrefix(string(on), "Y") {
		return nil
	}
	parser, err := exec.LookPath("apparmor_parser")
	if err != nil {
		return nil // then the host has loaded no profiles either
	}
	cmd := exec.Command(parser, "--replace", "--skip-cache")
	cmd.Stdin = strings.NewReader(abiRule() + profile)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("load the AppArmor profile %s: %w: %s", profileName, err, out)
	}
	h.AppArmor = true
	return nil
}

// abiRule names the features that the profile is written for. Without it, a mainline kernel ignores the network rules unless the host
// pins a set of features, as Debian does. AppArmor 2 has no such file.
func abiRule() string {
	const file = "/etc/apparmor.d/abi/3.0"
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	return `abi "` + file + `",` + "\n"
}

// takeProfile asks for the profile at execve. It must come while the process sees the host's /proc. A profile that somebody has unloaded is no
// reason not to start: hosts without AppArmor run containers too.
func takeProfile(p *zygote.Program, h Host, process *specs.Process) {
	if !h.AppArmor || process.ApparmorProfile == Unconfined {
		return
	}
	defer p.Scope()()
	const request = "exec " + profileName
	fd := p.NewSlot()
	p.TryInto(fd, "open the AppArmor attribute", unix.SYS_OPENAT, unix.AT_FDCWD, "/proc/thread-self/attr/apparmor/exec", unix.O_WRONLY|unix.O_CLOEXEC)
	p.Try("take the AppArmor profile", unix.SYS_WRITE, fd, request, len(request))
	p.Try("close", unix.SYS_CLOSE, fd)
}
