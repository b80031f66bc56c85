// Package streams connects clients to a container's input and output: docker logs and docker attach.
package streams

import (
	"context"
	"sync"

	"skein/agent/engine/containers"
	"skein/agent/engine/eventbus"
	"skein/agent/engine/record"
	"skein/runtime"
	"skein/runtime/logs"
)

// Config is what New needs. All members are required.
type Config struct {
	Containers *containers.Table
	Events     *eventbus.Bus
	Supervisor runtime.Supervisor
	Watcher    *logs.Watcher
	// AfterRun does what an attached client may rely on once the streams of a run have ended.
	AfterRun func(context.Context, record.Container)
}

// Service serves the streams of this node's containers.
type Service struct {
	cfg Config

	mu      sync.Mutex
	waiting map[*containers.Entry][]*attacher // clients that wait for a container's next start
	arrived chan struct{}                     // closed and replaced when a client begins to wait
}

// New returns the Service of one engine.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, waiting: map[*containers.Entry][]*attacher{}, arrived: make(chan struct{})}
}
