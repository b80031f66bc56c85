// Package streams connects clients to a container's input and output: docker logs and docker attach.
package streams

import (
	"context"
	"sync"

	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/runtime"
	"skein/runtime/logs"
)

// Containers is the table of the node's containers.
type Containers interface {
	Dir(id string) string
	Find(ref string) (*containers.Entry, error)
}

// Events publishes events.
type Events interface {
	EmitContainer(r record.Container, action events.Action, extra map[string]string)
}

// Supervisor is the parent of the containers' processes.
type Supervisor interface {
	Attach(ctx context.Context, id, execID string, s runtime.Streams) error
	Resize(ctx context.Context, id, execID string, rows, cols uint16) error
}

// Config is what New needs. All members are required.
type Config struct {
	Containers Containers
	Events     Events
	Supervisor Supervisor
	Watcher    *logs.Watcher
}

// Service serves the streams of this node's containers.
type Service struct {
	cfg Config

	mu      sync.Mutex
	waiting map[*containers.Entry][]*attacher // clients that wait for a container's next start
}

// New returns the Service of one engine.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, waiting: map[*containers.Entry][]*attacher{}}
}
