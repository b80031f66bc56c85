// Package tasks carries out the cluster's tasks on a container engine (task.Executor): it makes a request for a container of what a service's
// spec and the managers say, pulls the image, writes secrets and configs, and follows the container until its end.
//
// It decides nothing of the cluster: which tasks run here, with which addresses and ports, comes with the assignment. It keeps no state: what
// exists is asked of the engine, so that a new daemon goes on where the last one ended.
package tasks

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/record"
	"skein/agent/engine/secretfiles"
	"skein/agent/engine/tasks/seeds"
	"skein/agent/task"
	"skein/manager/api"
	"skein/overlay"
	"skein/overlay/crypt"
	"skein/runtime/errkind"
	"skein/runtime/image"
)

// Engine is what tasks need of this node's container engine.
type Engine interface {
	// Describe returns the node's description (task.Executor).
	Describe(ctx context.Context) ([]byte, error)
	// Tasks lists the ids of tasks that have a container.
	Tasks() []string
	// TaskContainer returns the container of a task, nil when it has none.
	TaskContainer(task string) Container
	// CreateTask makes a container as for any client, and records with it what the cluster gives it.
	CreateTask(name string, req container.CreateRequest, img image.Image, given Given) error
	// TaskUser returns the host's numbers for the user and the group that such a container will run as.
	TaskUser(ctx context.Context, req container.CreateRequest, img image.Image) (uid, gid int, err error)
	// HostPortsFree returns an error that names who has one of the ports in mode host.
	HostPortsFree(ports []overlay.HostPort) error
	// AwaitAttach returns when a client waits for the container's start.
	AwaitAttach(ctx context.Context, id string) error
	// StopTask ends a task's container. However often it is called, that gets one stop signal and one grace period.
	StopTask(ctx context.Context, id string) error
	ContainerStart(ctx context.Context, id string) error
	ContainerKill(ctx context.Context, id, signal string) error
	ContainerRemove(ctx context.Context, id string, force, volumes bool) error
	ContainerLogs(ctx context.Context, id string, o dockerapi.LogOptions, emit func(dockerapi.LogLine) error) error
}

// Container is a task's container. It can be asked after its removal, too.
type Container interface {
	// Watch returns the record, whether the container is removed, and a channel that is closed at the next change of it or its health.
	Watch() (r record.Container, removed bool, changed <-chan struct{})
	// Health is what its health check says; nil: it has none.
	Health() *container.Health
}

// Given is what the cluster gives a task's container beside what its spec asks for.
type Given struct {
	Task      string // id
	Sandbox   overlay.Sandbox
	Networks  map[string]*network.EndpointSettings
	HostPorts []overlay.HostPort
	Files     []record.File

	FirstStartPeriod time.Duration
}

// Config of an Executor. All members are required but Auth, Data, ClusterVolumes, Memory and KeepLog.
type Config struct {
	Engine   Engine
	Hostname string // of this node, for templates
	Images   image.Store
	// Network says whether this node can encrypt: its keys, or why it has none.
	Network        interface{ CryptKeys() ([]crypt.Key, error) }
	Secrets        *secretfiles.Store
	Seeds          *seeds.Store
	VolumePath     func(name string) string // the folder of a local volume
	Data           Data
	Writes         Writes
	ClusterVolumes ClusterVolumes
	Memory         Memory
	// Auth asks the cluster for its credential for the registry of a task's image; nil: there is none. May be nil itself.
	Auth   func(ctx context.Context, image string) (*image.Auth, error)
	Logger *slog.Logger
	// KeepLog is called before the container of a task is removed.
	KeepLog func(task string)
}

// Executor is this node's ability to run tasks. Its methods are safe for concurrent use.
type Executor struct {
	cfg       Config
	secrets   broadcast
	routes    routeTable
	listeners listenerIndex
	throttle  throttle
}

// New returns an executor.
func New(cfg Config) *Executor { return &Executor{cfg: cfg, throttle: newThrottle()} }

// Describe returns the node's description.
func (x *Executor) Describe(ctx context.Context) ([]byte, error) { return x.cfg.Engine.Describe(ctx) }

// Controller returns the controller of the assignment's container.
func (x *Executor) Controller(a *api.Assignment, networks map[string]*api.NetworkRecord, dependency task.Dependency) (task.Controller, error) {
	t := &controller{Config: x.cfg, a: a, nets: networks, dependency: dependency, throttle: x.throttle, listeners: &x.listeners}
	if err := json.Unmarshal(a.SpecJson, &t.spec); err != nil {
		return nil, task.Fatal{Err: fmt.Errorf("task %s: its specification cannot be read: %w", a.TaskId, err)}
	}
	if t.spec.ContainerSpec == nil {
		return nil, task.Fatal{Err: fmt.Errorf("task %s: only container tasks can run", a.TaskId)}
	}
	t.rotator = newRotator(t.spec, &x.secrets)
	t.reach = &reach{table: &x.routes, task: a.TaskId, expected: a.Routed, listeners: tcpListeners}
	return t, nil
}

// Tasks lists the tasks that have a container here.
func (x *Executor) Tasks(context.Context) ([]string, error) { return x.cfg.Engine.Tasks(), nil }

// RemoveTask removes the container of a task that nobody asks for any more.
func (x *Executor) RemoveTask(ctx context.Context, id string) error {
	x.listeners.forget(id)
	return remove(ctx, x.cfg, id)
}

func remove(ctx context.Context, cfg Config, id string) error {
	if cfg.Memory != nil {
		cfg.Memory.Forget(id)
	}
	if cfg.ClusterVolumes != nil {
		if err := cfg.ClusterVolumes.RemoveDriver(id); err != nil {
			return err
		}
	}
	c := cfg.Engine.TaskContainer(id)
	if c == nil {
		return nil
	}
	r, _, _ := c.Watch()
	if cfg.KeepLog != nil {
		cfg.KeepLog(id)
	}
	return cfg.Engine.ContainerRemove(ctx, r.ID, true, true)
}

// TaskLogs emits a task's log lines.
func (x *Executor) TaskLogs(ctx context.Context, id string, o dockerapi.LogOptions, emit func(dockerapi.LogLine) error) error {
	c := x.cfg.Engine.TaskContainer(id)
	if c == nil {
		return errkind.NotFound("task %s has no container on node %s", id, x.cfg.Hostname)
	}
	r, _, _ := c.Watch()
	return x.cfg.Engine.ContainerLogs(ctx, r.ID, o, emit)
}
