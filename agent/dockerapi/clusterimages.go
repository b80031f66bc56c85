package dockerapi

import (
	"context"
	"net/http"
	"strings"
	"time"

	"skein/runtime/errkind"

	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
)

// ClusterImages is what the cluster knows of images beyond this node. Only managers answer.
type ClusterImages interface {
	// ClusterImageList lists the names that images have in the cluster.
	ClusterImageList(ctx context.Context) ([]ClusterImage, error)
	// ClusterImageForget has a name follow its registry again.
	ClusterImageForget(ctx context.Context, name string) error
	// ClusterImagePull has nodes (ids or hostnames; "all": every one) fetch an image ahead of the tasks that will need it, and returns when all have
	// it or failed.
	ClusterImagePull(ctx context.Context, name string, nodes []string, auth *registry.AuthConfig, emit func(jsonstream.Message)) error
	// ImagePolicy is JSON that says whose images services may run; SetImagePolicy replaces it.
	ImagePolicy(ctx context.Context) ([]byte, error)
	SetImagePolicy(ctx context.Context, policy []byte) error
}

// ClusterImage is a name of the cluster with what it means.
type ClusterImage struct {
	Name, Digest string
	How          string // the verb that gave the name: "load", "build", …
	Node         string // hostname of the node where that was done
	ByManager    bool   // else a registry's word comes first
	At           time.Time
	Nodes        []string // hostnames of those that have the image
}

func (h *handlers) clusterImageRoutes() []route {
	if h.ClusterImages == nil {
		return nil
	}
	return []route{
		{"GET /skein/images", h.clusterImageList},
		{"POST /skein/images/pull", h.clusterImagePull},
		{"DELETE /skein/images/{name...}", h.clusterImageForget},
		{"GET /skein/images/policy", h.imagePolicy},
		{"PUT /skein/images/policy", h.setImagePolicy},
	}
}

func (h *handlers) clusterImageList(w http.ResponseWriter, r *http.Request) error {
	list, err := h.ClusterImages.ClusterImageList(r.Context())
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, list)
}

func (h *handlers) clusterImageForget(w http.ResponseWriter, r *http.Request) error {
	if err := h.ClusterImages.ClusterImageForget(r.Context(), r.PathValue("name")); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// clusterImagePull takes the queries "name" and "nodes", the latter with commas.
func (h *handlers) clusterImagePull(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	nodes := strings.FieldsFunc(q.Get("nodes"), func(c rune) bool { return c == ',' })
	if q.Get("name") == "" || len(nodes) == 0 {
		return errkind.Invalid("name the image and the nodes: name=web:1&nodes=all")
	}
	p := &progress{w: w, hold: true}
	return p.finish(h.ClusterImages.ClusterImagePull(r.Context(), q.Get("name"), nodes, registryAuth(r), p.emit))
}

func (h *handlers) imagePolicy(w http.ResponseWriter, r *http.Request) error {
	policy, err := h.ClusterImages.ImagePolicy(r.Context())
	if err != nil {
		return err
	}
	return writeRaw(w, policy)
}

func (h *handlers) setImagePolicy(w http.ResponseWriter, r *http.Request) error {
	raw, err := readBody(w, r)
	if err != nil {
		return err
	}
	if err := h.ClusterImages.SetImagePolicy(r.Context(), raw); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
