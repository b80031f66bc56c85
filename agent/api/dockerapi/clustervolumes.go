package dockerapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/volume"

	"skein/runtime/errkind"
)

// ClusterVolumes are those of CSI drivers. A node that is no manager lists none and finds none.
type ClusterVolumes interface {
	ClusterVolumeList(ctx context.Context) ([]volume.Volume, error)
	ClusterVolumeInspect(ctx context.Context, ref string) (volume.Volume, error)
	ClusterVolumeCreate(ctx context.Context, req volume.CreateRequest) (volume.Volume, error)
	ClusterVolumeUpdate(ctx context.Context, ref string, version uint64, spec volume.ClusterVolumeSpec) error
	ClusterVolumeRemove(ctx context.Context, ref string, force bool) error
}

// withCluster adds the cluster volumes that match to a list. Those of the node are listed also while no leader answers.
func (h volumeHandlers) withCluster(ctx context.Context, list []volume.Volume, f Filters) volume.ListResponse {
	out := volume.ListResponse{Volumes: list, Warnings: []string{}}
	if h.Cluster == nil {
		return out
	}
	more, err := h.Cluster.ClusterVolumeList(ctx)
	if err != nil {
		out.Warnings = append(out.Warnings, "cluster volumes are left out: "+err.Error())
	}
	named := f.Names("name")
	for _, v := range more {
		dangling := slices.ContainsFunc(f["dangling"], func(w string) bool { return (w == "true" || w == "1") == (len(v.ClusterVolume.PublishStatus) == 0) })
		if named(v.Name) && f.MatchLabels(v.Labels) && (f["driver"] == nil || slices.Contains(f["driver"], v.Driver)) && (f["dangling"] == nil || dangling) {
			out.Volumes = append(out.Volumes, v)
		}
	}
	return out
}

// find prefers a volume of the node, as Docker does.
func (h volumeHandlers) find(ctx context.Context, name string) (volume.Volume, error) {
	v, err := h.Volumes.VolumeInspect(ctx, name)
	if errdefs.IsNotFound(err) && h.Cluster != nil {
		return h.Cluster.ClusterVolumeInspect(ctx, name)
	}
	return v, err
}

func (h volumeHandlers) isClusterVolume(ctx context.Context, name string) bool {
	if h.Cluster == nil {
		return false
	}
	v, err := h.find(ctx, name)
	return err == nil && v.ClusterVolume != nil
}

func (h volumeHandlers) volumeUpdate(w http.ResponseWriter, r *http.Request) error {
	name, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	version, err := strconv.ParseUint(r.URL.Query().Get("version"), 10, 64)
	if err != nil {
		return errkind.Invalid("invalid swarm object version %.100q: want the one that inspect shows", r.URL.Query().Get("version"))
	}
	var body struct{ Spec *volume.ClusterVolumeSpec }
	if err := readOptionalJSON(w, r, &body); err != nil {
		return err
	}
	if body.Spec == nil {
		return errkind.Invalid("update volume %s: the request has no Spec", name)
	}
	if err := h.Cluster.ClusterVolumeUpdate(r.Context(), name, version, *body.Spec); err != nil {
		return err
	}
	w.WriteHeader(http.StatusOK)
	return nil
}
