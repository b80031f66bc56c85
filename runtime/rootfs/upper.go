package rootfs

import (
	"fmt"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

// OnOverlay reports whether dir is on overlayfs, as the files of a container are. The kernel takes no writable layer from there.
func OnOverlay(dir string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(dir, &stat) == nil && stat.Type == unix.OVERLAYFS_SUPER_MAGIC
}

// CheckUpper names the cause where the kernel would refuse the options of an overlay with only "invalid argument".
func CheckUpper(options []string) error {
	for _, o := range parseOptions(options).data {
		if o.key == "upperdir" && OnOverlay(o.value) {
			return fmt.Errorf("the writable layer %s cannot be on overlayfs: mount a volume or a disk on the daemon's state directory: %w", o.value, errdefs.ErrFailedPrecondition)
		}
	}
	return nil
}
