package volumes

import (
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
)

// WritesData reports whether a service has data that outlives its tasks: a writable named volume of any driver, a writable folder, or an
// anonymous volume that it has written to and that is no cache.
func (c *Catalog) WritesData(spec *swarm.ServiceSpec) bool {
	if slices.ContainsFunc(containerOf(spec).Mounts, isSharedAndWritable) {
		return true
	}
	return slices.ContainsFunc(c.writtenAnonymous(spec), func(cp *Copy) bool { return !isCovered(spec, cp.Name) })
}

// isSharedAndWritable reports whether a mount is a writable named volume of any driver, or a writable path that is no part of the system.
func isSharedAndWritable(m mount.Mount) bool {
	return volume.IsNamed(m) && !m.ReadOnly || volume.DataBind(m) != ""
}

// writtenAnonymous returns the anonymous volumes that a service has written to, apart from caches.
func (c *Catalog) writtenAnonymous(spec *swarm.ServiceSpec) []*Copy {
	return slices.DeleteFunc(c.Unnamed(spec), func(cp *Copy) bool { return c.IsUnwritten(cp) || isCache(spec, cp) })
}
