package volumes

import (
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
)

// MayConvert reports whether later runs another image of a database on the files of earlier. MySQL 8.4 and Redis 8 rewrite those in a form
// that their predecessors refuse, so a return to earlier may keep the database down. Either spec may be nil.
func (c *Catalog) MayConvert(earlier, later *swarm.ServiceSpec) bool {
	if earlier == nil || later == nil || containerOf(earlier).Image == containerOf(later).Image {
		return false
	}
	if !c.keepsDatabaseFiles(earlier) || !c.keepsDatabaseFiles(later) {
		return false
	}

	before, isServer := c.serverIn(earlier)
	after, _ := c.serverIn(later)
	switch {
	case !isServer:
		// Skein does not know where a broker such as RabbitMQ has its files.
		return slices.Equal(writableStorage(earlier), writableStorage(later))
	case before.Product != after.Product:
		return false
	case before.Directory == "" && after.Directory != "":
		// An anonymous volume that has got a name has gone along with its content.
		return len(c.WrittenBy(earlier)) == 0
	}
	return before.Directory == after.Directory
}

// keepsDatabaseFiles reports whether a service is a database or a broker whose next task finds the files of its last one.
func (c *Catalog) keepsDatabaseFiles(spec *swarm.ServiceSpec) bool {
	hasLastingStorage := KeepsUnnamed(spec) || len(writableStorage(spec)) > 0
	return hasLastingStorage && volume.IsDatabaseWithData(containerOf(spec)) || c.IsDatabaseWithData(spec)
}

// writableStorage returns the sources of the named volumes and paths that a service can write to, sorted.
func writableStorage(spec *swarm.ServiceSpec) (sources []string) {
	for _, m := range containerOf(spec).Mounts {
		if m.Source != "" && !m.ReadOnly && m.Type != mount.TypeImage {
			sources = append(sources, m.Source)
		}
	}

	slices.Sort(sources)
	return sources
}
