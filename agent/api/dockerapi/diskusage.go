package dockerapi

import (
	"context"
	"net/http"
	"slices"

	"skein/runtime/errkind"

	"github.com/moby/moby/api/types/build"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/system"
	"github.com/moby/moby/api/types/volume"
)

// totalsMinor is the first API version whose disk usage has totals; the ones before have lists only.
const totalsMinor = 52

// diskUsage answers docker system df. Layers that images share count with each of them.
func (h *handlers) diskUsage(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	want := func(kind system.DiskUsageObject) bool {
		return len(q["type"]) == 0 || slices.Contains(q["type"], string(kind))
	}
	for _, t := range q["type"] {
		switch system.DiskUsageObject(t) {
		case system.ContainerObject, system.ImageObject, system.VolumeObject, system.BuildCacheObject:
		default:
			return errkind.Invalid("unknown object type: %s", t)
		}
	}
	u, err := h.used(r.Context(), want)
	if err != nil {
		return err
	}
	if apiMinor(r) < totalsMinor {
		return writeJSON(w, http.StatusOK, u.Lists(want))
	}
	if boolQuery(q, "verbose") {
		return writeJSON(w, http.StatusOK, u.Totals(want, true))
	}
	return writeJSON(w, http.StatusOK, struct { // SDKs negotiate the newest version and still read the lists
		system.DiskUsage
		diskLists
	}{u.Totals(want, false), u.Lists(want)})
}

func (h *handlers) used(ctx context.Context, want func(system.DiskUsageObject) bool) (u diskUsage, err error) {
	if u.Containers, err = h.Containers.ContainerList(ctx, ListOptions{All: true, Size: want(system.ContainerObject)}); err != nil {
		return u, err
	}
	if u.Images, err = h.Images.ImageList(ctx, false, Filters{}); err != nil {
		return u, err
	}
	users := map[string]int64{}
	for _, c := range u.Containers {
		users[c.ImageID]++
	}
	u.Images = slices.Clone(u.Images)
	for i := range u.Images {
		u.Images[i].Containers, u.Images[i].SharedSize = max(u.Images[i].Containers, users[u.Images[i].ID]), 0 // the list counts those of all variants
	}
	if h.Volumes != nil && want(system.VolumeObject) {
		if u.Volumes, err = h.Volumes.VolumesUsage(ctx); err != nil {
			return u, err
		}
	}
	if h.Builder != nil && want(system.BuildCacheObject) {
		u.Cache, err = h.Builder.BuildCacheUsage(ctx)
	}
	return u, err
}

// diskLists is what clients before API 1.52 read.
type diskLists struct {
	LayersSize int64
	Images     []image.Summary
	Containers []container.Summary
	Volumes    []volume.Volume
	BuildCache []build.CacheRecord
}

// diskUsage is what is counted.
type diskUsage struct {
	Images     []image.Summary     // each with the number of its containers
	Containers []container.Summary // all, with their sizes
	Volumes    []volume.Volume     // with UsageData
	Cache      []build.CacheRecord
}

// diskLists returns the objects of the wanted kinds.
func (u diskUsage) Lists(want func(system.DiskUsageObject) bool) diskLists {
	var l diskLists
	if want(system.ImageObject) {
		l.Images = append([]image.Summary{}, u.Images...)
		for _, i := range u.Images {
			l.LayersSize += i.Size
		}
	}
	if want(system.ContainerObject) {
		l.Containers = append([]container.Summary{}, u.Containers...)
	}
	if want(system.VolumeObject) {
		l.Volumes = append([]volume.Volume{}, u.Volumes...)
	}
	if want(system.BuildCacheObject) {
		l.BuildCache = append([]build.CacheRecord{}, u.Cache...)
	}
	return l
}

// Totals returns the sums of the wanted kinds, and with verbose their objects.
func (u diskUsage) Totals(want func(system.DiskUsageObject) bool, verbose bool) system.DiskUsage {
	var d system.DiskUsage
	if want(system.ImageObject) {
		d.ImageUsage = (*image.DiskUsage)(sum(u.Images, verbose, imageShare))
	}
	if want(system.ContainerObject) {
		d.ContainerUsage = (*container.DiskUsage)(sum(u.Containers, verbose, containerShare))
	}
	if want(system.VolumeObject) {
		d.VolumeUsage = (*volume.DiskUsage)(sum(u.Volumes, verbose, volumeShare))
	}
	if want(system.BuildCacheObject) {
		d.BuildCacheUsage = (*build.DiskUsage)(sum(u.Cache, verbose, cacheShare))
	}
	return d
}

// totals converts to the DiskUsage type of each kind.
type totals[T any] struct {
	ActiveCount                        int64
	Items                              []T
	Reclaimable, TotalCount, TotalSize int64
}

// share is what one object adds to the totals.
type share struct {
	size   int64
	active bool
	shared bool // with an image: deleting the object frees nothing
}

func sum[T any](items []T, verbose bool, shareOf func(T) share) *totals[T] {
	t := &totals[T]{TotalCount: int64(len(items))}
	if verbose {
		t.Items = items
	}
	for _, item := range items {
		s := shareOf(item)
		t.TotalSize += s.size
		if s.active {
			t.ActiveCount++
		} else if !s.shared {
			t.Reclaimable += s.size
		}
	}
	return t
}

func imageShare(i image.Summary) share { return share{size: i.Size, active: i.Containers > 0} }

func cacheShare(c build.CacheRecord) share {
	return share{size: c.Size, active: c.InUse, shared: c.Shared}
}

func containerShare(c container.Summary) share {
	return share{size: c.SizeRw, active: c.State == container.StateRunning || c.State == container.StatePaused || c.State == container.StateRestarting}
}

func volumeShare(v volume.Volume) share {
	if v.UsageData == nil || v.UsageData.Size < 0 {
		return share{}
	}
	return share{size: v.UsageData.Size, active: v.UsageData.RefCount > 0}
}
