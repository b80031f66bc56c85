// Package archives serves docker cp, diff and export. It opens the root filesystem of a running or stopped container; package files does the rest.
package archives

import (
	"context"

	"skein/agent/engine/containers"
	"skein/agent/engine/inspect"
	"skein/agent/engine/spec"
	"skein/agent/engine/volumeservice"
	"skein/agent/volumes"
	"skein/runtime"
	"skein/runtime/image"
)

// Config is what New needs. All members are required.
type Config struct {
	Containers  *containers.Table
	Images      image.Store
	Inspector   *inspect.Inspector
	Supervisor  runtime.Supervisor
	VolumeStore *volumes.Store
	Volumes     *volumeservice.Service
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
