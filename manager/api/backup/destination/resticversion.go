package destination

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"skein/runtime/errkind"
)

// ResticUpgradeAdvice is the fix for a restic that is too old.
const ResticUpgradeAdvice = "install restic 0.14 or newer from https://github.com/restic/restic/releases"

var (
	// oldestRestic is the first that opens repositories of format 2, which it and all later versions create.
	oldestRestic = resticVersion{0, 14, 0}
	// sparseRestic is the first with "restore --sparse".
	sparseRestic = resticVersion{0, 15, 0}
)

// resticVersion is zero if it is unknown.
type resticVersion struct{ major, minor, patch int }

func (v resticVersion) String() string { return fmt.Sprintf("%d.%d.%d", v.major, v.minor, v.patch) }

// atLeast ignores the patch level, which adds no features.
func (v resticVersion) atLeast(want resticVersion) bool {
	if v.major != want.major {
		return v.major > want.major
	}
	return v.minor >= want.minor
}

// installedRestic asks each time, because the program may be upgraded while the daemon runs.
func installedRestic(ctx context.Context) resticVersion {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, "restic", "version").Output()
	if err != nil {
		return resticVersion{}
	}
	var v resticVersion
	if _, err := fmt.Sscanf(string(out), "restic %d.%d.%d", &v.major, &v.minor, &v.patch); err != nil {
		return resticVersion{}
	}
	return v
}

// NeedRestic fails unless this machine has the program.
func NeedRestic() error {
	if _, err := exec.LookPath("restic"); err != nil {
		return errkind.Precondition("restic is not installed: install the package restic")
	}
	return nil
}

// OutdatedRestic returns the version of this machine's restic if that is too old, and else "".
func OutdatedRestic(ctx context.Context) string {
	v := installedRestic(ctx)
	if v == (resticVersion{}) || v.atLeast(oldestRestic) {
		return ""
	}
	return v.String()
}

// checkResticVersion explains a failure. It is no precondition: an old restic works in a repository that an old restic has created, and
// those backups must go on.
func checkResticVersion(ctx context.Context) error {
	if version := OutdatedRestic(ctx); version != "" {
		return errkind.Precondition("restic %s is too old to open repositories that newer versions create: %s", version, ResticUpgradeAdvice)
	}
	return nil
}
