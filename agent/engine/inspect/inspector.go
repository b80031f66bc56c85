// Package inspect describes containers and changes nothing: docker inspect, ps, top and stats.
package inspect

import (
	"log/slog"

	"skein/agent/engine/containers"
	"skein/agent/engine/execs"
	"skein/agent/engine/networking"
	"skein/agent/volumes"
	"skein/runtime/image"
)

// Config is what New needs. All members are required.
type Config struct {
	Containers  *containers.Table
	Execs       *execs.Runner
	Images      image.Store
	Networks    *networking.Service
	VolumeStore *volumes.Store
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
