// Package engine runs the lifecycle of this node's containers, and composes the packages below it, runtime and overlay.
//
// When it starts, it reconciles the records with the supervisor's processes, the image store's snapshots and the kernel's network
// namespaces, and removes what has no record. DESIGN.md says which package has which duty.
package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent/engine/archives"
	"skein/agent/engine/clusternet"
	"skein/agent/engine/containers"
	"skein/agent/engine/eventbus"
	"skein/agent/engine/execs"
	"skein/agent/engine/files"
	"skein/agent/engine/inspect"
	"skein/agent/engine/localnet"
	"skein/agent/engine/logopts"
	"skein/agent/engine/logship"
	"skein/agent/engine/networking"
	"skein/agent/engine/oom"
	"skein/agent/engine/record"
	"skein/agent/engine/secretfiles"
	"skein/agent/engine/spec"
	"skein/agent/engine/streams"
	"skein/agent/engine/transient"
	"skein/agent/engine/volumeservice"
	"skein/agent/statefile"
	"skein/agent/volumes"
	"skein/agent/volumes/lease"
	"skein/runtime"
	"skein/runtime/image"
	"skein/runtime/logs"
)

// positionFile, in the state directory, has the number of the last handled event of the supervisor's journal.
const positionFile = "last-event"

// Network is what the engine needs of the overlay driver.
type Network interface {
	localnet.Driver
	networking.Driver
	Sandboxes() ([]string, error)
}

// Config of an engine. All members are required but Labels, Generic, CDIDirs, PluginDirs, MountPoints, TotalMemory and MemoryGroup.
type Config struct {
	StateDir   string             // containers, networks; 0700
	Secrets    *secretfiles.Store // of tasks
	Hostname   string
	Version    string
	Images     image.Store
	Supervisor runtime.Supervisor
	Network    Network
	Insecure   []string                // registries that may be spoken to without TLS, for info
	Labels     []string                // engine labels, "k=v"
	Generic    []swarm.GenericResource // what this node offers beside CPU and memory
	Log        logopts.Defaults
	CDIDirs    []string     // of files that describe devices
	PluginDirs []string     // of the sockets of volume plugins
	UserNS     *spec.IDMaps // when set, containers run in user namespaces unless they ask for the host's
	Logger     *slog.Logger

	// MountPoints is a directory on the file system of the images, for files.WithMountPoints.
	MountPoints string
	// Reserve is the free space in bytes that restoring or receiving a volume leaves alone.
	Reserve int64
	// TotalMemory and MemoryGroup are those of oom.Config.
	TotalMemory func() int64
	MemoryGroup func() string

	// KernelWireGuard says that this node would encrypt in its kernel, and not in the daemon.
	KernelWireGuard bool
}

// Engine is a node's engine. Methods are safe for concurrent use.
type Engine struct {
	// The parts that are used on their own. New sets them.
	Archives    *archives.Service
	Attachments *clusternet.Attachments
	Bus         *eventbus.Bus
	Networks    *networking.Service
	Transients  *transient.Preparer
	Volumes     *volumeservice.Service
	Leases      *lease.Keeper
	Memory      *oom.Service

	cfg        Config
	log        *slog.Logger
	id         string // engine id, kept in the state directory
	containers *containers.Table
	execs      *execs.Runner
	inspector  *inspect.Inspector
	streams    *streams.Service
	nets       *localnet.Networks
	volumes    *volumes.Store
	logWatcher *logs.Watcher
	logShipper *logship.Shipper
	backlog    *backlog
	lastEvent  uint64 // position in the supervisor's journal

	background context.Context // ends with Run
	work       sync.WaitGroup  // follow-ups of exits; waited for by Run
	ready      chan struct{}   // closed when reconciliation is done
}

// New loads the records. It starts nothing and changes nothing; Run reconciles.
func New(cfg Config) (*Engine, error) {
	for _, d := range []string{cfg.StateDir, filepath.Join(cfg.StateDir, "containers")} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("engine state directory: %w", err)
		}
	}
	if cfg.MountPoints != "" {
		if err := files.MakeMountPoints(cfg.MountPoints); err != nil {
			cfg.Logger.Warn("containers will start more slowly", "err", err)
			cfg.MountPoints = ""
		}
	}
	e := &Engine{cfg: cfg, log: cfg.Logger, Bus: eventbus.New(), backlog: newBacklog(), ready: make(chan struct{})}
	var err error
	if e.logWatcher, err = logs.NewWatcher(); err != nil {
		return nil, fmt.Errorf("watch log files: %w", err)
	}
	if e.id, err = loadID(filepath.Join(cfg.StateDir, "engine-id")); err != nil {
		return nil, err
	}
	if e.containers, err = containers.Load(cfg.StateDir, cfg.Logger); err != nil {
		return nil, err
	}
	nets := localnet.Config{Dir: cfg.StateDir, NodeID: e.id, Driver: cfg.Network, Log: cfg.Logger, ContainerName: e.containers.Name, Changed: e.Bus.EmitNetwork}
	if e.nets, err = localnet.Load(nets); err != nil {
		return nil, err
	}
	if e.volumes, err = volumes.New(filepath.Join(cfg.StateDir, "volumes"), cfg.Logger); err != nil {
		return nil, err
	}
	e.volumes.Plugins = cfg.PluginDirs
	if b, err := os.ReadFile(filepath.Join(cfg.StateDir, positionFile)); err == nil {
		e.lastEvent, _ = strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	}
	e.wire()
	return e, nil
}

// Run reconciles with what the kernel holds, then follows the supervisor's journal until ctx is done.
func (e *Engine) Run(ctx context.Context) error {
	var cancel context.CancelFunc
	e.background, cancel = context.WithCancel(ctx)
	defer cancel()
	defer e.Volumes.Close()
	e.work.Go(func() { _ = e.logWatcher.Run(e.background) })
	if err := e.reconcile(ctx); err != nil {
		return fmt.Errorf("reconcile containers: %w", err)
	}
	e.containers.ReplaceDrafts()
	ch, err := e.cfg.Supervisor.Events(ctx, e.lastEvent)
	if err != nil {
		return fmt.Errorf("follow the supervisor's journal: %w", err)
	}
	for _, c := range e.containers.All() {
		e.logShipper.Resume(e.background, c)
	}
	close(e.ready)
	e.work.Go(func() { _ = e.Attachments.Run(e.background, e.Networks.Readdress) })
	e.work.Go(func() { e.volumes.DeleteLeft(e.background) })
	e.work.Go(func() { e.backlog.run(e.background) })
	e.work.Go(func() { e.Memory.Run(e.background) })
	go e.Volumes.WatchMounts(e.background) // Nobody waits for it, since a disk may hang.
	go e.Leases.WatchDisks(e.background, e.volumes.DiskFailed)
	e.resume()
	for ev := range ch {
		e.handleExit(ev)
	}
	cancel()
	e.work.Wait()
	if ctx.Err() == nil {
		return fmt.Errorf("the supervisor's journal ended: the supervisor is gone")
	}
	return nil
}

// Ready is closed once the records agree with the kernel; API and agent wait for it.
func (e *Engine) Ready() <-chan struct{} { return e.ready }

func loadID(path string) (string, error) {
	b, err := os.ReadFile(path)
	if err == nil {
		return strings.TrimSpace(string(b)), nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("engine id: %w", err)
	}
	id := record.NewID()[:32]
	if err := statefile.Write(path, []byte(id+"\n")); err != nil {
		return "", fmt.Errorf("engine id: %w", err)
	}
	return id, nil
}
