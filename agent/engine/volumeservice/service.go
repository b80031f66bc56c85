// Package volumeservice serves docker volume, fills and mounts volumes for containers, and backs up and moves them.
// It knows which containers use a volume; package volumes stores the data.
package volumeservice

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/containers"
	"skein/agent/engine/eventbus"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/agent/volumes"
	"skein/agent/volumes/binds"
	"skein/agent/volumes/lease"
	"skein/agent/volumes/unwritten"
	"skein/agent/volumes/volumesync"
	"skein/runtime/image"
)

// Lifecycle pauses containers during a backup.
type Lifecycle interface {
	ContainerHold(ctx context.Context, ref string) (release func() error, err error)
}

// Config is what New needs. All members are required.
type Config struct {
	Containers *containers.Table
	Events     *eventbus.Bus
	Images     image.Store
	Lifecycle  Lifecycle
	Node       func() spec.Node
	Hostname   string
	Logger     *slog.Logger
	Store      *volumes.Store
	Binds      *binds.Table
	Leases     *lease.Keeper
	// BaselineDir is the state of package unwritten.
	BaselineDir string
	// Reserve is the free space in bytes that a manager on this node needs.
	Reserve int64
}

// Service manages this node's volumes. Methods are safe for concurrent use.
type Service struct {
	// Sync is this node's side of the cluster's volumes.
	Sync *volumesync.Syncer

	cfg     Config
	use     sync.Mutex // held from a volume's creation until its container is registered, and over removals
	filling volumeLocks
	pausing volumeLocks
	naming  volumeLocks // as use, for the calls to plugins; taken before the other two

	starting volumeLocks // see LockStart; taken before filling

	unwritten *unwritten.Tracker
}

// New returns the Service of one engine.
func New(cfg Config) *Service {
	vs := &Service{cfg: cfg}
	vs.Sync = volumesync.New(&disk{vs: vs}, cfg.Leases, cfg.Logger)
	vs.Sync.AddedFiles = vs.addedFiles
	vs.unwritten = unwritten.Open(cfg.BaselineDir, vs.Sync.Changed, cfg.Logger)
	return vs
}

// Register creates a new container's volumes and adds the container to the table. No volume can be removed in between.
func (vs *Service) Register(r record.Container) (c *containers.Entry, err error) {
	if r.Volumes, r.Inherited, err = vs.cfg.Node().Volumes(r); err != nil {
		return nil, err
	}
	for i, v := range r.Volumes {
		r.Volumes[i].Name = cmp.Or(v.Name, record.NewID())
	}
	if c, err = vs.register(r); err != nil {
		vs.RemoveAnonymous(r)
	}
	return c, err
}

func (vs *Service) register(r record.Container) (*containers.Entry, error) {
	defer vs.naming.lock(r.Volumes)()
	var wanted []volumes.Volume
	mounts := slices.Clone(r.Volumes) // with the drivers that were asked for
	for i, v := range mounts {
		want := volumes.Volume{Name: v.Name, Labels: v.Labels, Anonymous: v.Anonymous, Options: v.Options}
		var err error
		if want.Driver, err = vs.provide(context.Background(), want, v.Driver); err != nil {
			return nil, fmt.Errorf("create %s: %w", v.Name, err)
		}
		r.Volumes[i].Driver, wanted = want.Driver, append(wanted, want)
	}
	vs.use.Lock()
	defer vs.use.Unlock()
	for i, want := range wanted {
		want, err := vs.admit(mounts[i], want)
		if err != nil {
			return nil, err
		}
		vs.expectVolume(r, want)
		made, created, err := vs.cfg.Store.Create(want)
		if err != nil {
			return nil, err
		}
		if created {
			vs.cfg.Events.EmitVolume(made.Name, made.DriverName(), events.ActionCreate)
		}
	}
	return vs.cfg.Containers.Add(r)
}

// RemoveAnonymous removes the volumes that were made for the container only.
func (vs *Service) RemoveAnonymous(r record.Container) {
	vs.use.Lock()
	removed := vs.removeAnonymousLocked(r)
	vs.use.Unlock()
	for _, del := range removed {
		if err := del(); err != nil {
			vs.cfg.Logger.Error("delete an anonymous volume", "err", err)
		}
	}
}

// removeAnonymousLocked returns what deletes the data of the volumes it removed.
func (vs *Service) removeAnonymousLocked(r record.Container) (removed []func() error) {
	for _, v := range r.Volumes {
		if !v.Anonymous || v.Name == "" || len(vs.Users(v.Name)) > 0 {
			continue
		}
		if v.Driver != "" && v.Driver != volumes.Local {
			removed = append(removed, func() error {
				return vs.removeFromPlugin(context.Background(), volumes.Volume{Name: v.Name, Driver: v.Driver}, false)
			})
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
		vs.cfg.Events.EmitVolume(v.Name, volumes.Local, events.ActionDestroy)
	}
	return removed
}

// Users are the containers that have one of the volumes or folders, running or not.
func (vs *Service) Users(names ...string) []record.Container {
	var out []record.Container
	for _, c := range vs.cfg.Containers.All() {
		r := c.Record()
		if len(usesOf(r, names...)) > 0 {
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
