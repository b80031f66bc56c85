package volumeservice

import (
	"context"
	"slices"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/volume"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/prune"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/agent/volumes"
	clustervolume "skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

const anonymousLabel = "com.docker.volume.anonymous"

func (vs *Service) apiVolume(v volumes.Volume) volume.Volume {
	out := volume.Volume{
		Name: v.Name, Driver: v.DriverName(), Scope: "local", Mountpoint: vs.cfg.Store.Path(v.Name), CreatedAt: v.Created.Format(time.RFC3339), Labels: v.Labels, Options: v.Options,
	}
	if v.Driver != "" {
		out.Mountpoint = "" // only the plugin knows
	}
	if v.Anonymous {
		out.Labels = map[string]string{anonymousLabel: ""}
	}
	return out
}

// VolumeCreate makes a volume, or finds it.
func (vs *Service) VolumeCreate(ctx context.Context, req volume.CreateRequest) (volume.Volume, error) {
	if req.ClusterVolumeSpec != nil {
		return volume.Volume{}, errkind.NotBuilt("a cluster volume needs a swarm: ask a manager")
	}
	if err := spec.CheckVolumeDriver(req.Driver, req.DriverOpts); err != nil {
		return volume.Volume{}, err
	}
	anonymous := req.Name == ""
	if anonymous {
		req.Name = record.NewID()
	}
	want := volumes.Volume{Name: req.Name, Labels: req.Labels, Anonymous: anonymous, Options: req.DriverOpts}
	v, created, err := vs.create(ctx, want, req.Driver)
	if err != nil {
		return volume.Volume{}, err
	}

	if created && !v.Anonymous {
		vs.Sync.ReportNow(ctx, v.Name)
	}
	return vs.describe(ctx, v), nil
}

func (vs *Service) create(ctx context.Context, want volumes.Volume, driver string) (v volumes.Volume, created bool, err error) {
	defer vs.naming.lock(named(want.Name))()
	if want.Driver, err = vs.provide(ctx, want, driver); err != nil {
		return v, false, err
	}

	v, created, err = vs.cfg.Store.Create(want)
	if err == nil && created {
		vs.cfg.Events.EmitVolume(v.Name, v.DriverName(), events.ActionCreate)
	}
	return v, created, err
}

// VolumeInspect describes one volume.
func (vs *Service) VolumeInspect(ctx context.Context, name string) (volume.Volume, error) {
	v, ok := vs.find(ctx, name)
	if !ok {
		return volume.Volume{}, errkind.NotFound("get %s: no such volume", name)
	}
	return vs.describe(ctx, v), nil
}

// VolumeList lists volumes.
func (vs *Service) VolumeList(ctx context.Context, f dockerapi.Filters) ([]volume.Volume, error) {
	out := []volume.Volume{}
	used, named := volumesInUse(vs.cfg.Containers.All()), f.Names("name")
	for _, v := range vs.all(ctx) {
		ok, err := volumeMatches(v, used[v.Name] > 0, f)
		ok = ok && named(v.Name)
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, v)
		}
	}
	return out, nil
}

// volumeMatches looks at all filters but the name.
func volumeMatches(v volume.Volume, used bool, f dockerapi.Filters) (bool, error) {
	for key, values := range f {
		ok := key == "name" || key == "label" && f.MatchLabels(v.Labels)
		for _, w := range values {
			switch key {
			case "name", "label":
			case "driver":
				ok = ok || w == v.Driver
			case "dangling":
				if !slices.Contains([]string{"true", "false", "1", "0"}, w) {
					return false, errkind.Invalid("invalid filter 'dangling=%s'", w)
				}
				ok = ok || (w == "true" || w == "1") != used
			default:
				return false, errkind.Invalid("invalid filter '%s'", key)
			}
		}
		if !ok {
			return false, nil
		}
	}
	return true, nil
}

// VolumeRemove deletes a volume that no container has. force forgives one that is not there.
func (vs *Service) VolumeRemove(ctx context.Context, name string, force bool) error {
	v, err := vs.cfg.Store.Get(name)
	wasReported := err == nil && !v.Anonymous
	if err := vs.remove(ctx, name, force); err != nil {
		return err
	}

	if wasReported {
		vs.Sync.ReportNow(ctx, name)
	}
	return nil
}

// CheckNoServiceUses asks the managers, since a service that has 0 replicas or is stopped may have no container here.
func (vs *Service) CheckNoServiceUses(ctx context.Context, name string) error {
	wanted, err := vs.Sync.InUse(ctx)
	if err != nil {
		return errkind.Unavailable("remove %s: the managers must say whether a service uses it: %v: try again", name, err)
	}

	if slices.Contains(wanted, name) {
		return errkind.Conflict("remove %s: volume is in use by a service: remove that service first", name)
	}
	return nil
}

// remove is VolumeRemove without the wait for the managers.
func (vs *Service) remove(ctx context.Context, name string, force bool) error {
	if v, _ := vs.find(ctx, name); v.Driver != "" {
		return vs.removeFromPlugin(ctx, v, force)
	}
	vs.use.Lock()
	var del func() error
	err := vs.unused(name)
	if err == nil {
		del, err = vs.takeAway(name)
	}
	vs.use.Unlock()
	if cerrdefs.IsNotFound(err) {
		if force {
			return nil
		}
		return errkind.NotFound("get %s: no such volume", name)
	}
	if err != nil {
		return err
	}
	vs.cfg.Events.EmitVolume(name, volumes.Local, events.ActionDestroy)
	return del() // outside of the lock: it may take long
}

// takeAway is Store.Remove for a person who has asked for it: the cluster forgets the volume, and does not miss it.
func (vs *Service) takeAway(name string) (deleteData func() error, err error) {
	v, _ := vs.cfg.Store.Get(name) // Remove reports it
	deleteData, err = vs.cfg.Store.Remove(name)
	if err == nil && v.ID != "" {
		vs.Sync.Removed(&volumepb.Stamp{Name: name, Id: v.ID, Generation: v.Generation})
	}
	return deleteData, err
}

// unused refuses the removal of a volume that a container has. The containers of ended tasks never start again, so they do not hold a spare
// copy. They do hold the copy in use, which guards it while its service is scaled to 0 or between two tasks.
func (vs *Service) unused(name string) error {
	v, _ := vs.cfg.Store.Get(name) // The removal reports a volume that does not exist.
	var holders []string
	for _, r := range vs.mountedBy(name) {
		holders = append(holders, holderName(r))
	}
	for _, r := range vs.Users(name) {
		if isSpareCopy(v) && vs.isEndedTask(r) {
			continue
		}
		holders = append(holders, holderName(r))
	}
	if len(holders) > 0 {
		slices.Sort(holders)
		return errkind.Conflict("remove %s: volume is in use - [%s]", name, strings.Join(slices.Compact(holders), ", "))
	}
	return nil
}

// isEndedTask reports whether a container is that of a task which will not run. The container of a task that was prepared and then
// called off, as by a rollback, stays "created".
func (vs *Service) isEndedTask(r record.Container) bool {
	if r.Task == "" {
		return false
	}

	wasCalledOff := r.State.Status == container.StateCreated && vs.Sync.HasEnded(r.Task)
	return wasCalledOff || r.State.Status == container.StateExited
}

// holderName is the ID of a container, as in Docker's refusal. For a task it is the service, which is what the user has to change.
func holderName(r record.Container) string {
	if r.Task == "" || r.Config == nil {
		return r.ID
	}
	return "service " + r.Config.Labels["com.docker.swarm.service.name"]
}

// isSpareCopy reports whether the copy that tasks start on is on another node, as after a failover.
func isSpareCopy(v volumes.Volume) bool { return v.ID != "" && v.Generation == 0 }

// isRecoveryPoint reports whether a restore or a failover has left a volume behind. It may have the only copy of some writes.
func isRecoveryPoint(v volumes.Volume) bool {
	_, _, wasRenamed := clustervolume.ParseKeptName(v.Name)
	return wasRenamed || isSpareCopy(v)
}

// VolumesPrune removes unused anonymous volumes, with the filter all also named ones. Those of plugins stay: other nodes may use them.
// So do those of services, also while these have no task, and spares, which go only when a person names them.
func (vs *Service) VolumesPrune(ctx context.Context, f dockerapi.Filters) (volume.PruneReport, error) {
	all, dryRun := false, false
	for key, values := range f {
		switch key {
		case "all":
			all = slices.Contains(values, "true") || slices.Contains(values, "1")
		case clustervolume.FilterDryRun:
			dryRun = true
		case "label", "label!":
		default:
			return volume.PruneReport{}, errkind.Invalid("invalid filter '%s'", key)
		}
	}
	p, err := prune.Parse(f)
	if err != nil {
		return volume.PruneReport{}, err
	}
	rep := volume.PruneReport{VolumesDeleted: []string{}}
	used := volumesInUse(vs.cfg.Containers.All())
	if all {
		wanted, err := vs.Sync.InUse(ctx)
		if err != nil {
			return rep, errkind.Unavailable("prune volumes: the managers must say which ones services use: %v: try again, or name them to \"docker volume rm\"", err)
		}
		for _, name := range wanted {
			used[name]++
		}
	}
	var reported []string // of the deleted ones
	for _, v := range vs.cfg.Store.List() {
		if used[v.Name] > 0 || v.Driver != "" || isRecoveryPoint(v) {
			continue
		}
		isSelected := (all || v.Anonymous) && !p.Keeps(vs.apiVolume(v).Labels, time.Time{})
		if !isSelected {
			continue
		}
		size := vs.cfg.Store.Size(v.Name)
		if !dryRun {
			if err := vs.remove(ctx, v.Name, true); cerrdefs.IsConflict(err) {
				continue
			} else if err != nil {
				return rep, err
			}
			if !v.Anonymous {
				reported = append(reported, v.Name)
			}
		}
		rep.VolumesDeleted = append(rep.VolumesDeleted, v.Name)
		rep.SpaceReclaimed += uint64(max(size, 0))
	}

	if len(reported) > 0 {
		vs.Sync.ReportNow(ctx, reported...)
	}
	return rep, nil
}

// VolumesUsage lists all volumes with their sizes and how many containers have them.
func (vs *Service) VolumesUsage(ctx context.Context) ([]volume.Volume, error) {
	out := []volume.Volume{}
	used := volumesInUse(vs.cfg.Containers.All())
	for _, v := range vs.cfg.Store.List() {
		if err := ctx.Err(); err != nil { // a size costs a walk
			return nil, err
		}
		a := vs.apiVolume(v)
		a.UsageData = &volume.UsageData{RefCount: int64(used[v.Name]), Size: vs.cfg.Store.Size(v.Name)}
		out = append(out, a)
	}
	return out, nil
}
