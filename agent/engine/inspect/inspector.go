// Package inspect describes containers and changes nothing: docker inspect, ps, top and stats.
package inspect

import (
	"context"
	"log/slog"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/runtime"
	"skein/runtime/image"
)

// Containers is the table of the node's containers.
type Containers interface {
	All() []*containers.Entry
	Dir(id string) string
	Find(ref string) (*containers.Entry, error)
}

// Execs knows the additional processes of containers.
type Execs interface {
	Running(containerID string) []string
}

// Images is the image store.
type Images interface {
	Get(ctx context.Context, ref string) (image.Image, error)
	Mounts(ctx context.Context, key string) ([]runtime.Mount, error)
}

// Networks is the network side of containers.
type Networks interface {
	LinkNames() map[string][]string
	Links(r record.Container) []string
	NamespacePath(r record.Container) string
}

// VolumeStore knows where the data of volumes is.
type VolumeStore interface {
	Path(name string) string
}

// Config is what New needs. All members are required.
type Config struct {
	Containers  Containers
	Execs       Execs
	Images      Images
	Networks    Networks
	VolumeStore VolumeStore
	Logger      *slog.Logger
}

// Inspector answers questions about this node's containers.
type Inspector struct {
	cfg Config
}

// New returns the Inspector of one engine.
func New(cfg Config) *Inspector {
	return &Inspector{cfg: cfg}
}
