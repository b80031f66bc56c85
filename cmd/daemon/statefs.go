package daemon

import (
	"fmt"

	"skein/runtime/rootfs"
)

// fileSystemWarnings says why no container can start on this node. The daemon still runs, because it may be a manager that needs none.
// It does not fall back to a tmpfs, as a development cluster does: a restart would lose the data.
func (d *daemon) fileSystemWarnings() []string {
	// The writable layers are beside the images, which may have a disk of their own.
	if !rootfs.OnOverlay(d.cfg.imagesDir()) {
		return nil
	}

	const text = "WARNING: no container can start, because %s is on overlayfs: mount a volume or a disk there, or name one with --state-dir"
	return []string{fmt.Sprintf(text, d.cfg.StateDir)}
}
