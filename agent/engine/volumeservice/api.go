package volumeservice

import (
	"context"
	"slices"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/volume"

	"skein/agent/dockerapi"
	"skein/agent/engine/prune"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/agent/volumes"
	"skein/runtime/errkind"
)

const anonymousLabel = "com.docker.volume.anonymous"

func (vs *Service) apiVolume(v volumes.Volume) volume.Volume {
	out := volume.Volume{
		Name: v.Name, Driver: "local", Scope: "local", Mountpoint: vs.cfg.Store.Path(v.Name), CreatedAt: v.Created.Format(time.RFC3339), Labels: v.Labels, Options: v.Options,
	}
	if v.Anonymous {
		out.Labels = map[string]string{anonymousLabel: ""}
	}
	return out
}

// VolumeCreate makes a local volume, or finds it.
func (vs *Service) VolumeCreate(_ context.Context, req volume.CreateRequest) (volume.Volume, error) {
	if req.ClusterVolumeSpec != nil {
		return volume.Volume{}, errkind.NotBuilt("cluster volumes are not supported by this version of skein")
	}
	if err := spec.CheckVolumeDriver(req.Driver, req.DriverOpts); err != nil {
		return volume.Volume{}, err
	}
	anonymous := req.Name == ""
	if anonymous {
		req.Name = record.NewID()
	}
	v, created, err := vs.cfg.Store.Create(volumes.Volume{Name: req.Name, Labels: req.Labels, Anonymous: anonymous, Options: req.DriverOpts})
	if err != nil {
		return volume.Volume{}, err
	}
	if created {
		vs.cfg.Events.EmitVolume(v.Name, events.ActionCreate)
	}
	return vs.apiVolume(v), nil
}

// VolumeInspect describes one volume.
func (vs *Service) VolumeInspect(_ context.Context, name string) (volume.Volume, error) {
	v, err := vs.cfg.Store.Get(name)
	if err != nil {
		return volume.Volume{}, errkind.NotFound("get %s: no such volume", name)
	}
	return vs.apiVolume(v), nil
}

// VolumeList lists volumes.
func (vs *Service) VolumeList(_ context.Context, f dockerapi.Filters) ([]volume.Volume, error) {
	out := []volume.Volume{}
	used, named := volumesInUse(vs.cfg.Containers.All()), f.Names("name")
	for _, v := range vs.cfg.Store.List() {
		a := vs.apiVolume(v)
		ok, err := volumeMatches(a, used[v.Name] > 0, f)
		ok = ok && named(v.Name)
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, a)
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
func (vs *Service) VolumeRemove(_ context.Context, name string, force bool) error {
	vs.use.Lock()
	users := vs.Users(name)
	var del func() error
	var err error
	if len(users) == 0 {
		del, err = vs.cfg.Store.Remove(name)
	}
	vs.use.Unlock()
	if len(users) > 0 {
		ids := make([]string, len(users))
		for i, r := range users {
			ids[i] = r.ID
		}
		return errkind.Conflict("remove %s: volume is in use - [%s]", name, strings.Join(ids, ", "))
	}
	if cerrdefs.IsNotFound(err) {
		if force {
			return nil
		}
		return errkind.NotFound("get %s: no such volume", name)
	}
	if err != nil {
		return err
	}
	vs.cfg.Events.EmitVolume(name, events.ActionDestroy)
	return del() // outside of the lock: it may take long
}

// VolumesPrune removes unused anonymous volumes, with the filter all also named ones.
func (vs *Service) VolumesPrune(ctx context.Context, f dockerapi.Filters) (volume.PruneReport, error) {
	all := false
	for key, values := range f {
		switch key {
		case "all":
			all = slices.Contains(values, "true") || slices.Contains(values, "1")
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
	for _, v := range vs.cfg.Store.List() {
		if used[v.Name] > 0 || !all && !v.Anonymous || p.Keeps(vs.apiVolume(v).Labels, time.Time{}) {
			continue
		}
		size := vs.cfg.Store.Size(v.Name)
		if err := vs.VolumeRemove(ctx, v.Name, true); err != nil {
			if cerrdefs.IsConflict(err) {
				continue
			}
			return rep, err
		}
		rep.VolumesDeleted = append(rep.VolumesDeleted, v.Name)
		rep.SpaceReclaimed += uint64(max(size, 0))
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
