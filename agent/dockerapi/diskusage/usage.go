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
		d.ImageUsage = u.imageTotals()
		if verbose {
			d.ImageUsage.Items = u.Images
		}
	}
	if want(system.ContainerObject) {
		d.ContainerUsage = u.containerTotals()
		if verbose {
			d.ContainerUsage.Items = u.Containers
		}
	}
	if want(system.VolumeObject) {
		d.VolumeUsage = u.volumeTotals()
		if verbose {
			d.VolumeUsage.Items = u.Volumes
		}
	}
	if want(system.BuildCacheObject) {
		d.BuildCacheUsage = u.cacheTotals()
		if verbose {
			d.BuildCacheUsage.Items = u.Cache
		}
	}
	return d
}

func (u Usage) imageTotals() *image.DiskUsage {
	d := &image.DiskUsage{TotalCount: int64(len(u.Images))}
	for _, i := range u.Images {
		d.TotalSize += i.Size
		if i.Containers > 0 {
			d.ActiveCount++
		} else {
			d.Reclaimable += i.Size
		}
	}
	return d
}

// cacheTotals counts what images share with the cache as theirs: deleting the record frees nothing.
func (u Usage) cacheTotals() *build.DiskUsage {
	d := &build.DiskUsage{TotalCount: int64(len(u.Cache))}
	for _, c := range u.Cache {
		d.TotalSize += c.Size
		switch {
		case c.InUse:
			d.ActiveCount++
		case !c.Shared:
			d.Reclaimable += c.Size
		}
	}
	return d
}

func (u Usage) containerTotals() *container.DiskUsage {
	d := &container.DiskUsage{TotalCount: int64(len(u.Containers))}
	for _, c := range u.Containers {
		d.TotalSize += c.SizeRw
		switch c.State {
		case container.StateRunning, container.StatePaused, container.StateRestarting:
			d.ActiveCount++
		default:
			d.Reclaimable += c.SizeRw
		}
	}
	return d
}

func (u Usage) volumeTotals() *volume.DiskUsage {
	d := &volume.DiskUsage{TotalCount: int64(len(u.Volumes))}
	for _, v := range u.Volumes {
		if v.UsageData == nil || v.UsageData.Size < 0 {
			continue
		}
		d.TotalSize += v.UsageData.Size
		if v.UsageData.RefCount > 0 {
			d.ActiveCount++
		} else {
			d.Reclaimable += v.UsageData.Size
		}
	}
	return d
}
