package machine

import (
	"fmt"
	"strconv"
	"strings"

	"skein/manager/api/whois"
)

// facts are the lines KEY=VALUE of the script, among whatever a login prints.
type facts map[string][]string

func (f facts) get(key string) string {
	if len(f[key]) == 0 {
		return ""
	}
	return f[key][len(f[key])-1]
}

func (f facts) is(key string) bool { return f.get(key) == "yes" }

func parseFacts(text string) facts {
	f := facts{}
	for line := range strings.Lines(text) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			f[key] = append(f[key], value)
		}
	}
	return f
}

const (
	minKernelMajor, minKernelMinor = 5, 15
	minFreeKiB                     = 1 << 20
)

func (f facts) arch() string {
	return map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[f.get("arch")]
}

// lacks says what keeps a machine that is in no cluster from becoming a node.
func (f facts) lacks() (problems []string) {
	note := func(wrong bool, format string, args ...any) {
		if wrong {
			problems = append(problems, fmt.Sprintf(format, args...))
		}
	}
	if f.get("system") != "Linux" {
		return []string{fmt.Sprintf("it runs %q, and a node needs Linux", f.get("system"))}
	}
	var major, minor int
	_, _ = fmt.Sscanf(f.get("kernel"), "%d.%d", &major, &minor) // what cannot be read is too old
	// The kernel of Red Hat's family 9 is called 5.14, and has had years of later changes.
	old := major < minKernelMajor || major == minKernelMajor && minor < minKernelMinor && !strings.Contains(f.get("kernel"), ".el9")
	note(old, "its kernel %s is too old: install Linux %d.%d or newer, and reboot", f.get("kernel"), minKernelMajor, minKernelMinor)
	note(f.arch() == "", "its processor is %s: Skein runs on amd64 and arm64", f.get("arch"))
	note(!f.is("systemd"), "it does not run systemd: install Skein there by hand, and join it with \"skein swarm join\"")
	note(f.get("format") == "" && !f.is("installed"), "it has neither dpkg nor rpm: install Skein there from the archive, and add it again")
	note(f.is("installed") && whois.IsOldVersion(f.get("version")),
		"it has Skein %s, which is too old to join: uninstall that or install the new release there, and add it again", f.get("version"))
	free, dir, _ := strings.Cut(f.get("free"), " ")
	kib, _ := strconv.Atoi(free)
	note(kib < minFreeKiB, "the disk of %s is full: it has %d MiB free, and needs %d; delete something, or enlarge it", dir, kib>>10, minFreeKiB>>10)
	note(f.is("port2377"), "its port 2377 is in use by another program: if that is Docker Swarm, have Docker leave its swarm first")
	return problems
}

// drawbacks says what will not work on a machine that is a good node otherwise.
func (f facts) drawbacks() (warnings []string) {
	if program := f.get("webserver"); program != "" {
		warnings = append(warnings, program+" already listens on port 80 or 443, so routes will not answer there: stop and disable it before you deploy one")
	}
	if f.is("nomemory") {
		warnings = append(warnings, "its kernel has no memory controller, so tasks with a memory limit cannot run there: "+
			`add "cgroup_enable=memory" to the kernel's command line (/boot/firmware/cmdline.txt on Raspberry Pi OS), and reboot`)
	}
	return warnings
}
