package volumes

import (
	"cmp"
	"path"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
	"skein/manager/store"
)

// This file says at which paths a change would show a service other files than it has written.

// Loss is a path of a service that would show other files. It matters only if files were added there, which the nodes know.
type Loss struct {
	// Written has the files. For those of a container, it has only a Path.
	Written
	Kind LossKind
	// Next describes the storage that the path would have.
	Next string
}

// LossKind says how a path loses its files.
type LossKind int

// The kinds.
const (
	// Replaced is data that gives way to other storage, or a database that no longer finds its own.
	Replaced LossKind = iota
	// Unmounted is a path that has no mount any more, because that was dropped or mistyped.
	Unmounted
	// Covered is a path that gets its first mount, over files of the container or of the mount above it.
	Covered
)

// Losses compares the footprint of a service with the service as a change leaves it.
func (c *Catalog) Losses(before Footprint, svc *store.Service, image NextImage) (losses []Loss) {
	areas := c.nextAreas(before, svc.Spec, image.Volumes)
	directory := volume.DirectoryWithImage(containerOf(svc.Spec), image.Directory)

	for _, w := range before.Written {
		now := w.Path
		if w.isDatabase {
			now = cmp.Or(directory, now)
		}

		next, isMounted := innermost(areas, now)
		switch {
		case !isMounted && w.isDatabase:
			losses = append(losses, Loss{Written: w, Kind: Replaced, Next: "storage that starts empty"})
		case w.isAt(next, now), c.isRestored(next), now == w.Path && c.goesAlong(w, svc):
		case !isMounted && w.isOfImage && image.Volumes != nil:
			losses = append(losses, Loss{Written: w, Kind: Replaced, Next: "another place, since the new image does not have that volume"})
		case !isMounted && before.keepsSecondMount(w, areas):
		case !isMounted && KeepsUnnamed(svc.Spec) && before.followsImage(w, areas, image):
		case !isMounted:
			losses = append(losses, Loss{Written: w, Kind: Unmounted, Next: "the container, which the next task does not keep"})
		case next.name == w.name:
			losses = append(losses, Loss{Written: w, Kind: Replaced, Next: "another place in " + next.describe()})
		default:
			losses = append(losses, Loss{Written: w, Kind: Replaced, Next: next.describe()})
		}
	}
	return append(losses, c.coveredPaths(before, svc.Spec)...)
}

// Loses reports whether a service would start without some data of its footprint, as far as its spec tells.
func (c *Catalog) Loses(svc *store.Service, data Written, before Footprint) bool {
	before.Written = []Written{data}
	return slices.ContainsFunc(c.Losses(before, svc, NextImage{}), func(loss Loss) bool { return loss.Kind != Covered })
}

// nextAreas returns the mounts of a spec, and the volumes of its image. If those are not known, they count as unchanged.
func (c *Catalog) nextAreas(before Footprint, spec *swarm.ServiceSpec, imageVolumes []string) []area {
	targets := slices.Clone(imageVolumes)

	// The node keeps /data for Redis 8, which declares no volume.
	keepsFormer := imageVolumes == nil || volume.IsRedisImage(containerOf(spec).Image)
	for _, a := range before.areas {
		if a.isOfImage && keepsFormer && KeepsUnnamed(spec) {
			targets = append(targets, a.target)
		}
	}

	areas := c.mountedAreas(spec)
	for _, target := range targets {
		areas = append(areas, anonymousArea(spec, c.onlySlot(spec.Name), target))
	}
	return areas
}

// keepsSecondMount reports whether the service has written to the same files at another path too, and goes on doing so. A path that is
// new to it does not count: that is what a typo looks like.
func (f Footprint) keepsSecondMount(w Written, next []area) bool {
	for _, a := range next {
		isSecond := a.location == w.location && a.target != w.target && !a.storage.ReadOnly
		wasThere := func(former area) bool { return former.target == a.target && former.location == a.location }
		if isSecond && slices.ContainsFunc(f.areas, wasThere) {
			return true
		}
	}
	return false
}

// followsImage reports whether the data is mounted at a path that the new image is the first to declare as a volume. The app has moved
// its folder then, and a typo would not hit that path. Had the deployed image declared it, the service would have an anonymous volume there.
func (f Footprint) followsImage(w Written, next []area, image NextImage) bool {
	for _, a := range next {
		hasData := a.location == w.location && !a.storage.ReadOnly
		wasThere := func(former area) bool { return former.target == a.target }
		if hasData && slices.Contains(image.Volumes, a.target) && !slices.ContainsFunc(f.areas, wasThere) {
			return true
		}
	}
	return false
}

// coveredPaths returns the first mounts of a spec that would hide what the service may have written there.
func (c *Catalog) coveredPaths(before Footprint, spec *swarm.ServiceSpec) (losses []Loss) {
	// A database is judged by its directory. PostgreSQL 18 wants a mount at the home of its user, which has only the history of psql.
	if slices.ContainsFunc(before.Written, func(w Written) bool { return w.isDatabase }) {
		return nil
	}

	for _, next := range c.mountedAreas(spec) {
		// A read-only mount is meant to replace what is there, such as a configuration that an entrypoint has generated.
		keepsData := next.name != "" && !next.storage.ReadOnly && !IsDispensable(spec, next.storage, next.target)
		former, wasMounted := innermost(before.areas, next.target)
		if !keepsData || former.target == next.target || c.isRestored(next) {
			continue
		}

		hidden := Written{sites: before.containers}
		if wasMounted {
			i := slices.IndexFunc(before.Written, func(w Written) bool { return w.target == former.target })
			if i < 0 {
				continue
			}
			hidden = before.Written[i]
		}

		hidden.Path = next.target
		if !hidden.isAt(next, next.target) {
			losses = append(losses, Loss{Written: hidden, Kind: Covered, Next: next.describe()})
		}
	}
	return losses
}

// IsWrittenBy reports whether a spec, which may be nil, mounts the data writable at the path where its service has it.
func (w Written) IsWrittenBy(spec *swarm.ServiceSpec) bool {
	for _, m := range containerOf(spec).Mounts {
		if path.Clean(m.Target) != w.target || m.ReadOnly {
			continue
		}
		if w.isAt(mountedArea(spec, 1, m), w.Path) {
			return true
		}
	}
	return false
}
