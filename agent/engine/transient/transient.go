// Package transient prepares containers that have no record: the steps of image builds.
package transient

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/accounts"
	"skein/agent/engine/clusternet"
	"skein/agent/engine/containers"
	"skein/agent/engine/localnet"
	"skein/agent/engine/logopts"
	"skein/agent/engine/networking"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/overlay"
	"skein/runtime"
)

// Config is what New needs. All members are required.
type Config struct {
	Containers   *containers.Table
	Driver       networking.Driver
	Local        *localnet.Networks
	Networks     *networking.Service
	Supervisor   runtime.Supervisor
	Node         func() spec.Node
	PositionFile string // has the engine's position in the supervisor's journal
	// RuntimeConfig builds the configuration that the runtime starts a container with.
	RuntimeConfig func(r record.Container, rootfs []runtime.Mount, netns string) (runtime.Config, error)
}

// Preparer makes what such containers need, once the engine is ready. Their owner runs them.
type Preparer struct {
	cfg Config
}

// New returns the Preparer of one engine.
func New(cfg Config) *Preparer {
	return &Preparer{cfg: cfg}
}

// Container is a container without a record, for something that ends with this daemon anyway: a step of an image build. It has the network,
// the limits and the confinement of other containers. What a crash leaves of it the next engine removes, like everything that has no record.
type Container struct {
	ID     string
	Config container.Config
	Host   container.HostConfig
	Root   string // a directory on which its root filesystem is mounted; users are looked up there
	// RejectMetadata keeps it from the cloud's metadata service, unless it is privileged or on the host's network.
	RejectMetadata bool
}

// Prepare connects the container to its network and returns its configuration, without a source for the root filesystem. Release takes
// back what was made, also after an error.
func (t *Preparer) Prepare(ctx context.Context, c Container) (runtime.Config, error) {
	hc := c.Host
	hc.LogConfig.Type = logopts.None
	if c.RejectMetadata {
		// The rules are in the container's own namespace, where a packet socket would send past them.
		hc.CapDrop = append([]string{"CAP_NET_RAW"}, hc.CapDrop...)
	}
	if _, err := t.cfg.Node().Check(&hc); err != nil {
		return runtime.Config{}, err
	}
	if hc.NetworkMode == localnet.GatewayBridge {
		if _, err := t.cfg.Local.GatewayNetwork(ctx); err != nil {
			return runtime.Config{}, err
		}
	}
	nets, err := t.cfg.Networks.CheckEndpoints(&hc, nil)
	if err != nil {
		return runtime.Config{}, err
	}
	r := record.Container{ID: c.ID, Name: c.ID, Config: &c.Config, HostConfig: &hc, Networks: nets}
	if err := os.Mkdir(t.cfg.Containers.Dir(r.ID), 0o700); err != nil {
		return runtime.Config{}, fmt.Errorf("files of container %s: %w", r.ID, err)
	}
	netns := ""
	if !hc.NetworkMode.IsHost() {
		var sb overlay.Sandbox
		if sb, r.Networks, err = t.cfg.Local.Allocate(clusternet.LocalPart(r)); err == nil {
			sb.RejectMetadata = c.RejectMetadata
			r.Sandbox = sb
			netns, err = t.cfg.Driver.AddSandbox(ctx, sb)
		}
	}
	if err == nil {
		err = t.cfg.Networks.WriteFiles(r)
	}
	if err != nil {
		return runtime.Config{}, fmt.Errorf("network: %w", err)
	}
	return t.cfg.RuntimeConfig(r, t.root(c), netns)
}

// root is what accounts.Resolve reads: the mounted directory itself.
func (t *Preparer) root(c Container) []runtime.Mount {
	return []runtime.Mount{{Type: "bind", Source: c.Root}}
}

// Process returns a further process for a container that Prepare was called for; Config has its command, user, environment and directory.
func (t *Preparer) Process(c Container, id string) (runtime.Process, error) {
	user, home, err := accounts.Resolve(t.root(c), c.Config.User, nil)
	if err != nil {
		return runtime.Process{}, err
	}
	return runtime.Process{ID: id, Args: c.Config.Cmd, Env: spec.Env(&c.Config, home, nil), Cwd: c.Config.WorkingDir, User: user, Terminal: c.Config.Tty,
		OpenStdin: c.Config.OpenStdin, Privileged: c.Host.Privileged}, nil
}

// Release removes the network and the files of a container that has ended. Idempotent.
func (t *Preparer) Release(ctx context.Context, c Container) error {
	if !c.Host.NetworkMode.IsHost() {
		if err := t.cfg.Driver.RemoveSandbox(ctx, c.ID); err != nil { // nobody else may have its address until then
			return err
		}
		t.cfg.Local.Release(c.ID)
	}
	return os.RemoveAll(t.cfg.Containers.Dir(c.ID))
}

// Events follows the supervisor's journal until ctx is done: it has the end of every process that starts after the call.
func (t *Preparer) Events(ctx context.Context) (<-chan runtime.Event, error) {
	// As far as the engine has come: all of the journal may be long. Without the file it is not.
	b, err := os.ReadFile(t.cfg.PositionFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	after, _ := strconv.ParseUint(string(b), 10, 64)
	return t.cfg.Supervisor.Events(ctx, after)
}
