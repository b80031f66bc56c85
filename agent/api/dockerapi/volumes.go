package dockerapi

import (
	"context"
	"net/http"

	"github.com/moby/moby/api/types/volume"

	clustervolume "skein/manager/api/volume"
)

// Volumes is this node's volumes.
type Volumes interface {
	VolumeCreate(ctx context.Context, req volume.CreateRequest) (volume.Volume, error)
	VolumeInspect(ctx context.Context, name string) (volume.Volume, error)
	VolumeList(ctx context.Context, f Filters) ([]volume.Volume, error)
	VolumeRemove(ctx context.Context, name string, force bool) error
	CheckNoServiceUses(ctx context.Context, name string) error
	VolumesUsage(ctx context.Context) ([]volume.Volume, error) // all, with UsageData
	VolumesPrune(ctx context.Context, f Filters) (volume.PruneReport, error)
}

// pruneAllMinor is the first API version in which a prune leaves named volumes alone unless asked for all.
const pruneAllMinor = 42

// volumeHandlers serve docker volume.
type volumeHandlers struct {
	Volumes Volumes
	Cluster ClusterVolumes // may be nil
}

// volumeRoutes take the place of the refusals in missingRoutes where the node has volumes.
func (h *handlers) volumeRoutes() []route {
	if h.Volumes == nil {
		return nil
	}
	v, update := volumeHandlers{h.Volumes, h.ClusterVolumes}, unbuilt("updating a cluster volume")
	if v.Cluster != nil {
		update = v.volumeUpdate
	}
	return []route{
		{"GET /volumes", v.volumeList},
		{"POST /volumes/create", v.volumeCreate},
		{"POST /volumes/prune", v.volumesPrune},
		{"GET /volumes/{id}", v.volumeInspect},
		{"DELETE /volumes/{id}", v.volumeRemove},
		{"PUT /volumes/{id}", update},
	}
}

func (h volumeHandlers) volumeList(w http.ResponseWriter, r *http.Request) error {
	f, err := filtersQuery(r.URL.Query(), "dangling", "driver", "label", "name")
	if err != nil {
		return err
	}
	list, err := h.Volumes.VolumeList(r.Context(), f)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, h.withCluster(r.Context(), list, f))
}

func (h volumeHandlers) volumeCreate(w http.ResponseWriter, r *http.Request) error {
	var req volume.CreateRequest
	if err := readOptionalJSON(w, r, &req); err != nil {
		return err
	}
	create := h.Volumes.VolumeCreate
	if req.ClusterVolumeSpec != nil && h.Cluster != nil {
		create = h.Cluster.ClusterVolumeCreate
	}
	v, err := create(r.Context(), req)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, v)
}

func (h volumeHandlers) volumeInspect(w http.ResponseWriter, r *http.Request) error {
	name, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	v, err := h.find(r.Context(), name)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, v)
}

func (h volumeHandlers) volumeRemove(w http.ResponseWriter, r *http.Request) error {
	name, err := pathRef(r, "id")
	if err != nil {
		return err
	}

	// The web UI offers a volume because no service uses it. That may have changed while its dialog was open.
	if boolQuery(r.URL.Query(), "if-unused") {
		if err := h.Volumes.CheckNoServiceUses(r.Context(), name); err != nil {
			return err
		}
	}

	remove := h.Volumes.VolumeRemove
	if h.isClusterVolume(r.Context(), name) {
		remove = h.Cluster.ClusterVolumeRemove
	}
	if err := remove(r.Context(), name, boolQuery(r.URL.Query(), "force")); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (h volumeHandlers) volumesPrune(w http.ResponseWriter, r *http.Request) error {
	f, err := filtersQuery(r.URL.Query(), "all", "label", "label!", clustervolume.FilterDryRun)
	if err != nil {
		return err
	}
	if apiMinor(r) < pruneAllMinor {
		f["all"] = []string{"true"}
	}
	rep, err := h.Volumes.VolumesPrune(r.Context(), f)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, rep)
}
