// Package images is what a node does with images beyond running them: it pulls them, makes some of containers and tar files, finds others in
// registries, describes, pushes and removes them, and keeps the node's registry. It stands on the store of runtime/image and asks the
// engine only what containers there are. It implements the image part of agent/api/dockerapi.
package images

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/runtime/image"
)

// Containers is what the package needs of the node's engine.
type Containers interface {
	ContainerInspect(ctx context.Context, ref string, size bool) (container.InspectResponse, error)
	ContainerList(ctx context.Context, o dockerapi.ListOptions) ([]container.Summary, error)
	ContainerHold(ctx context.Context, ref string) (release func() error, err error)
}

// Config of a Backend. All members but Removed, FindBase, Cluster and Outside are required.
type Config struct {
	Store      image.Store
	Containers Containers
	// Emit hands an event to everybody who follows this node's events.
	Emit func(events.Message)
	// Announce has a name that a person gave here mean the image in the whole cluster; how is the verb.
	Announce func(ctx context.Context, name string, target ocispec.Descriptor, how string)
	// Removed is called when an image is gone, so that the leader does not count on it for a rollback.
	Removed func()
	// FindBase is share.Share.FindBase; only FetchBase needs it.
	FindBase func(ctx context.Context, name string) (*api.ImageNameRecord, error)
	// Cluster says which images services need. Outside reports whether a registry is none of the cluster's; it is required with Cluster.
	Cluster Cluster
	Outside func(host string) bool
	// MountPoint reports which paths of a container's own layer are mount points that the engine made.
	MountPoint func(path string) bool
	Logger     *slog.Logger
}

// Backend is the node's images. Methods are safe for concurrent use.
type Backend struct {
	Config
	parts image.Parts
}

// New returns the backend over an open store. It starts nothing.
func New(cfg Config) (*Backend, error) {
	parts, err := image.PartsOf(cfg.Store)
	if err != nil {
		return nil, fmt.Errorf("images: %w", err)
	}
	return &Backend{Config: cfg, parts: parts}, nil
}

func (b *Backend) emit(kind events.Type, action events.Action, id string, attributes map[string]string) {
	now := time.Now()
	b.Emit(events.Message{Type: kind, Action: action, Actor: events.Actor{ID: id, Attributes: attributes}, Scope: "local", Time: now.Unix(), TimeNano: now.UnixNano()})
}
