package engine

import (
	"path/filepath"

	"skein/agent/engine/archives"
	"skein/agent/engine/clusternet"
	"skein/agent/engine/eventbus"
	"skein/agent/engine/execs"
	"skein/agent/engine/inspect"
	"skein/agent/engine/logship"
	"skein/agent/engine/networking"
	"skein/agent/engine/oom"
	"skein/agent/engine/streams"
	"skein/agent/engine/transient"
	"skein/agent/engine/volumeservice"
	"skein/agent/volumes/binds"
	"skein/agent/volumes/lease"
)

// wire builds the parts of the engine, each after those that it uses.
func (e *Engine) wire() {
	e.Leases = lease.NewKeeper(leased{e.containers, e.cfg.Supervisor}, lease.Path(filepath.Join(e.cfg.StateDir, "leases.json")), e.log)
	e.Volumes = volumeservice.New(volumeservice.Config{Containers: e.containers, Events: e.Bus, Lifecycle: e, Node: e.node, Logger: e.log, Store: e.volumes,
		Binds: binds.Open(filepath.Join(e.cfg.StateDir, "binds.json"), e.log), Leases: e.Leases, Reserve: e.cfg.Reserve, Hostname: e.cfg.Hostname,
		BaselineDir: filepath.Join(e.cfg.StateDir, "unwritten"), Images: e.cfg.Images})
	e.Attachments = clusternet.New(clusternet.Config{Containers: e.containers, Local: e.nets, Logger: e.log})
	e.Networks = networking.New(networking.Config{Attachments: e.Attachments, Containers: e.containers, Driver: e.cfg.Network, Events: e.Bus, Logger: e.log, Local: e.nets, Clean: e.clean})
	e.streams = streams.New(streams.Config{
		Containers: e.containers, Events: e.Bus, Supervisor: e.cfg.Supervisor, Watcher: e.logWatcher, AfterRun: e.Volumes.ReportFirstFiles,
	})
	e.logShipper = logship.New(logship.Config{
		Dir: e.containers.Dir, Hostname: e.cfg.Hostname, SyslogSocket: logship.SyslogSocket, JournalSocket: logship.JournalSocket, Watcher: e.logWatcher, Logger: e.log, Go: e.work.Go,
	})
	e.execs = execs.New(execs.Config{Containers: e.containers, Events: e.Bus, Images: e.cfg.Images, Streams: e.streams, Supervisor: e.cfg.Supervisor})
	e.inspector = inspect.New(inspect.Config{Containers: e.containers, Execs: e.execs, Images: e.cfg.Images, Networks: e.Networks, VolumeStore: e.volumes, Logger: e.log})
	e.Memory = oom.New(oom.Config{
		Containers: e.containers, Supervisor: e.cfg.Supervisor, MountPoints: e.inspector.MountPoints, Logger: e.log,
		TotalMemory: e.cfg.TotalMemory, MemoryGroup: e.cfg.MemoryGroup,
	})
	e.Archives = archives.New(archives.Config{
		Containers: e.containers, Images: e.cfg.Images, Inspector: e.inspector, Supervisor: e.cfg.Supervisor, VolumeStore: e.volumes,
		Volumes: e.Volumes, Node: e.node, Clean: e.clean,
	})
	e.Transients = transient.New(transient.Config{
		Containers: e.containers, Driver: e.cfg.Network, Local: e.nets, Networks: e.Networks, Supervisor: e.cfg.Supervisor,
		Node: e.node, RuntimeConfig: e.runtimeConfig, PositionFile: filepath.Join(e.cfg.StateDir, positionFile),
	})
}

// API joins the parts that serve dockerapi.Containers, dockerapi.Limits, dockerapi.System and tasks.Engine. It has no code of its own.
type API struct {
	*Engine
	*eventbus.Bus
	*execs.Runner
	*inspect.Inspector
	*streams.Service
}

// API returns the backend for Docker's container and system routes.
func (e *Engine) API() API { return API{e, e.Bus, e.execs, e.inspector, e.streams} }
