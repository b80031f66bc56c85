package daemon

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"skein/runtime/atomicfile"
)

// needrestartFile is written by the daemon, unlike the files for networkd and sysctl, which come in the packages. needrestart reads
// only /etc, where neither the archive nor an upgrade of a plain binary puts anything.
const needrestartFile = "/etc/needrestart/conf.d/skein.conf"

// needrestartOverride is Perl. It sets one key, because assigning the whole table would drop the overrides of all other services.
const needrestartOverride = `# Skein runs programs from memory, which needrestart before 3.9 always takes for outdated.
# Without this line it would restart the daemon, and cut its connections, after each run of apt.
# The daemon writes this file if it is missing, and keeps your changes.
$nrconf{override_rc}{qr(^skein\.service$)} = 0;
`

// exemptFromNeedrestart keeps needrestart from restarting skein.service, even if needrestart is installed later.
// Any other daemon, such as a node of "skein dev", leaves the host's configuration alone.
func exemptFromNeedrestart() error {
	cgroups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return err
	}
	if !isInSkeinService(string(cgroups)) {
		return nil
	}
	return writeNeedrestartOverride(needrestartFile)
}

// endNeedrestartExemption undoes exemptFromNeedrestart once a daemon is uninstalled.
func endNeedrestartExemption(ctx context.Context) error {
	// If the service still runs, the daemon that was uninstalled was a second one, with directories of its own.
	if exec.CommandContext(ctx, "systemctl", "--quiet", "is-active", filepath.Base(serviceFile)).Run() == nil {
		return nil
	}
	return removeNeedrestartOverride(needrestartFile)
}

// isInSkeinService reports whether the process with this /proc/PID/cgroup belongs to skein.service.
func isInSkeinService(cgroups string) bool {
	for line := range strings.SplitSeq(cgroups, "\n") {
		if slices.Contains(strings.Split(line, "/"), filepath.Base(serviceFile)) {
			return true
		}
	}
	return false
}

// writeNeedrestartOverride keeps a file that exists, since an admin may have edited it.
func writeNeedrestartOverride(file string) error {
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}

	// Half a file would be a syntax error, which stops needrestart for all services.
	if err := atomicfile.Write(file, []byte(needrestartOverride)); err != nil {
		return err
	}
	return os.Chmod(file, 0o644) // Users other than root may run needrestart too.
}

func removeNeedrestartOverride(file string) error {
	// On a read-only /etc, even the removal of a missing file fails.
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := os.Remove(file); err != nil {
		return err
	}

	// Where needrestart is installed, its directories are not empty, and stay.
	confDir := filepath.Dir(file)
	_ = unix.Rmdir(confDir)
	_ = unix.Rmdir(filepath.Dir(confDir))
	return nil
}
