// Package networking connects containers to networks, and serves docker network.
//
// It takes addresses and host ports from localnet and clusternet, records them, and hands the overlay driver the whole network
// namespace, published ports included, in one call. It also writes each container's hosts, hostname and resolv.conf.
package networking

import (
	"context"
	"log/slog"

	"skein/agent/engine/clusternet"
	"skein/agent/engine/containers"
	"skein/agent/engine/eventbus"
	"skein/agent/engine/localnet"
	"skein/agent/engine/overlayconfig"
	"skein/overlay"
)

// Driver programs networks and network namespaces in the kernel.
type Driver interface {
	AddSandbox(ctx context.Context, s overlay.Sandbox) (nsPath string, err error)
	RemoveSandbox(ctx context.Context, id string) error
	SandboxPath(id string) string
	Set(ctx context.Context, c overlay.Config) (overlay.Applied, error)
}

// Config is what New needs. All members are required.
type Config struct {
	Attachments *clusternet.Attachments
	Containers  *containers.Table
	Driver      Driver
	Events      *eventbus.Bus
	Logger      *slog.Logger
	Local       *localnet.Networks
	// Clean releases what the last run of an ended container holds.
	Clean func(context.Context, *containers.Entry) error
}

// Service connects this node's containers. Methods that take an entry expect the caller to hold its Op.
type Service struct {
	cfg        Config
	translator overlayconfig.Translator
}

// New returns the Service of one engine.
func New(cfg Config) *Service {
	return &Service{cfg: cfg}
}
