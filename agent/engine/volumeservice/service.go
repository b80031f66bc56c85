// Package volumeservice serves docker volume, fills and mounts volumes for containers, and backs up and moves them.
// It knows which containers use a volume; package volumes stores the data.
package volumeservice

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/agent/volumes"
)

// Containers is the table of the node's containers.
type Containers interface {
	Add(r record.Container) (*containers.Entry, error)
	All() []*containers.Entry
}

// Events publishes events.
type Events interface {
	EmitVolume(name string, action events.Action)
}

// Lifecycle pauses containers during a backup.
type Lifecycle interface {
	ContainerPause(ctx context.Context, ref string) error
	ContainerUnpause(ctx context.Context, ref string) error
}

// Config is what New needs. All members are required.
type Config struct {
	Containers Containers
	Events     Events
	Lifecycle  Lifecycle
	Node       func() spec.Node
	Logger     *slog.Logger
	Store      *volumes.Store
}

// Service manages this node's volumes. Methods are safe for concurrent use.
type Service struct {
	cfg     Config
	use     sync.Mutex // held from a volume's creation until its container is registered, and over removals
	filling volumeLocks
}

// New returns the Service of one engine.
func New(cfg Config) *Service {
	return &Service{cfg: cfg}
}

// Register creates a new container's volumes and adds the container to the table. No volume can be removed in between.
func (vs *Service) Register(r record.Container) (*containers.Entry, error) {
	vs.use.Lock()
	defer vs.use.Unlock()
	list, binds, err := vs.cfg.Node().Volumes(r)
	if err != nil {
		return nil, err
	}
	for i := range list {
		v := &list[i]
		if v.Name == "" {
			v.Name = record.NewID()
		}
		made, created, err := vs.cfg.Store.Create(volumes.Volume{Name: v.Name, Labels: v.Labels, Anonymous: v.Anonymous, Options: v.Options})
		if err != nil {
			deleteData(vs.cfg.Logger, vs.removeAnonymousLocked(record.Container{Volumes: list[:i]}))
			return nil, err
		}
		if created {
			vs.cfg.Events.EmitVolume(made.Name, events.ActionCreate)
		}
	}
	r.Volumes, r.Inherited = list, binds
	c, err := vs.cfg.Containers.Add(r)
	if err != nil {
		deleteData(vs.cfg.Logger, vs.removeAnonymousLocked(r))
		return nil, err
	}
	return c, nil
}

// RemoveAnonymous removes the volumes that were made for the container only.
func (vs *Service) RemoveAnonymous(r record.Container) {
	vs.use.Lock()
	removed := vs.removeAnonymousLocked(r)
	vs.use.Unlock()
	deleteData(vs.cfg.Logger, removed)
}

// removeAnonymousLocked returns what deletes the data of the volumes it removed.
func (vs *Service) removeAnonymousLocked(r record.Container) (removed []func() error) {
	for _, v := range r.Volumes {
		if !v.Anonymous || v.Name == "" || len(vs.Users(v.Name)) > 0 {
			continue
		}
		del, err := vs.cfg.Store.Remove(v.Name)
		if err != nil {
			if !cerrdefs.IsNotFound(err) {
				vs.cfg.Logger.Error("remove an anonymous volume", "volume", v.Name, "container", r.Name, "err", err)
			}
			continue
		}
		removed = append(removed, del)
		vs.cfg.Events.EmitVolume(v.Name, events.ActionDestroy)
	}
	return removed
}

func deleteData(log *slog.Logger, removed []func() error) {
	for _, del := range removed {
		if err := del(); err != nil {
			log.Error("delete an anonymous volume", "err", err)
		}
	}
}

// Users are the containers that have the volume, running or not.
func (vs *Service) Users(name string) []record.Container {
	var out []record.Container
	for _, c := range vs.cfg.Containers.All() {
		r := c.Record()
		if slices.ContainsFunc(r.Volumes, func(v record.Volume) bool { return v.Name == name }) {
			out = append(out, r)
		}
	}
	return out
}

// volumesInUse counts the containers that have each volume, running or not.
func volumesInUse(all []*containers.Entry) map[string]int {
	used := map[string]int{}
	for _, c := range all {
		seen := map[string]bool{}
		for _, v := range c.Record().Volumes {
			if !seen[v.Name] {
				seen[v.Name] = true
				used[v.Name]++
			}
		}
	}
	return used
}
