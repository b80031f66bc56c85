// Package archives serves docker cp, diff and export. It opens the root filesystem of a running or stopped container; package files does the rest.
package archives

import (
	"context"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/engine/snapshots"
	"skein/agent/engine/spec"
	"skein/runtime"
)

// Containers is the table of the node's containers.
type Containers interface {
	Find(ref string) (*containers.Entry, error)
}

// Images is the image store.
type Images = snapshots.Store

// Inspector describes containers.
type Inspector interface {
	MountPoints(r record.Container) []container.MountPoint
}

// Supervisor is the parent of the containers' processes.
type Supervisor interface {
	State(ctx context.Context, id string) (runtime.State, error)
}

// VolumeStore knows where the data of volumes is.
type VolumeStore interface {
	Path(name string) string
}

// Volumes mounts and fills a container's volumes.
type Volumes interface {
	Prepare(ctx context.Context, c *containers.Entry, rootfs []runtime.Mount) error
	Release(c *containers.Entry)
}

// Config is what New needs. All members are required.
type Config struct {
	Containers  Containers
	Images      Images
	Inspector   Inspector
	Supervisor  Supervisor
	VolumeStore VolumeStore
	Volumes     Volumes
	Node        func() spec.Node
	// Clean removes what a stopped container's last run left. Its caller holds c.Op.
	Clean func(ctx context.Context, c *containers.Entry) error
}

// Service gives access to the files of this node's containers.
type Service struct {
	cfg Config
}

// New returns the Service of one engine.
func New(cfg Config) *Service {
	return &Service{cfg: cfg}
}
