package dockerapi

import (
	"context"
	"net/http"
	"slices"

	"skein/agent/api/dockerapi/diskusage"
	"skein/runtime/errkind"

	"github.com/moby/moby/api/types/system"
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
		diskusage.Lists
	}{u.Totals(want, false), u.Lists(want)})
}

func (h *handlers) used(ctx context.Context, want func(system.DiskUsageObject) bool) (u diskusage.Usage, err error) {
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
