// Package networking connects containers to networks, and serves docker network.
//
// It takes addresses and host ports from localnet and clusternet, records them, and hands the overlay driver the whole network
// namespace, published ports included, in one call. It also writes each container's hosts, hostname and resolv.conf.
package networking

import (
	"context"
	"log/slog"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"

	"skein/agent"
	"skein/agent/engine/containers"
	"skein/agent/engine/localnet"
	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/overlay"
)

// Attachments provides endpoints on cluster networks.
type Attachments interface {
	Allocate(ctx context.Context, next record.Container, sb *overlay.Sandbox, nets map[string]*network.EndpointSettings) error
	Changed()
	Find(ctx context.Context, ref string) (*network.Inspect, error)
	List(keep func(id, name string) bool) []network.Inspect
	NoteTables(t agent.Tables)
	Reassigned(ctx context.Context, old record.Container, rec *api.AttachmentRecord) (next record.Container, changed bool, err error)
	Recorded(id string)
	ResolveEndpoint(ref string, s *network.EndpointSettings) (string, *network.EndpointSettings, error)
}

// Containers is the table of the node's containers.
type Containers interface {
	Acquire(ref string) (*containers.Entry, error)
	All() []*containers.Entry
	ByID(id string) *containers.Entry
	Dir(id string) string
	Find(ref string) (*containers.Entry, error)
}

// Driver programs networks and network namespaces in the kernel.
type Driver interface {
	AddSandbox(ctx context.Context, s overlay.Sandbox) (nsPath string, err error)
	RemoveSandbox(ctx context.Context, id string) error
	SandboxPath(id string) string
	Set(ctx context.Context, c overlay.Config) (overlay.Applied, error)
}

// Events publishes events.
type Events interface {
	EmitEndpoint(l *localnet.Network, containerID string, action events.Action)
}

// Config is what New needs. All members are required.
type Config struct {
	Attachments Attachments
	Containers  Containers
	Driver      Driver
	Events      Events
	Logger      *slog.Logger
	Local       *localnet.Networks
	// Clean releases what the last run of an ended container holds.
	Clean func(context.Context, *containers.Entry) error
}

// Service connects this node's containers. Methods that take an entry expect the caller to hold its Op.
type Service struct {
	cfg Config
}

// New returns the Service of one engine.
func New(cfg Config) *Service {
	return &Service{cfg: cfg}
}
