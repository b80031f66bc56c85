package dev

import (
	"fmt"
	"io"

	"golang.org/x/sys/unix"

	"skein/runtime/cgroup"
	"skein/runtime/rootfs"
)

// adaptToContainer makes up for what a privileged container lacks of a machine. The cluster's directory is still empty.
func (c *Cluster) adaptToContainer(progress io.Writer) error {
	if err := cgroup.VacateRoot(); err != nil {
		return err
	}

	// Nodes with disks have a file system of their own.
	if c.DiskMiB > 0 || !rootfs.OnOverlay(c.dir()) {
		return nil
	}

	say(progress, "keeping the cluster's data in memory, because %s is on overlayfs: mount a volume there to keep it on disk", Root())
	if err := unix.Mount("tmpfs", c.dir(), "tmpfs", 0, "mode=755"); err != nil {
		return fmt.Errorf("mount a tmpfs on %s: %w", c.dir(), err)
	}
	return nil
}
