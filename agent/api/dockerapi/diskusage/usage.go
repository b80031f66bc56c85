// Package diskusage sums up a node's objects for docker system df.
package diskusage

import (
	"github.com/moby/moby/api/types/build"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/system"
	"github.com/moby/moby/api/types/volume"
)

// Lists is what clients before API 1.52 read.
type Lists struct {
	LayersSize int64
	Images     []image.Summary
	Containers []container.Summary
	Volumes    []volume.Volume
	BuildCache []build.CacheRecord
}

// Usage is what is counted.
type Usage struct {
	Images     []image.Summary     // each with the number of its containers
	Containers []container.Summary // all, with their sizes
	Volumes    []volume.Volume     // with UsageData
	Cache      []build.CacheRecord
}

// Lists returns the objects of the wanted kinds.
func (u Usage) Lists(want func(system.DiskUsageObject) bool) Lists {
	var l Lists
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
func (u Usage) Totals(want func(system.DiskUsageObject) bool, verbose bool) system.DiskUsage {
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
