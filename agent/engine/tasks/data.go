package tasks

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/image"
)

// Data decides whether a task may use volumes and binds; agent/volumes/volumesync implements it.
type Data interface {
	Prepare(ctx context.Context, task string, names []string) (*volumepb.Answer, error)
	Start(ctx context.Context, task string, names []string, database *volumepb.Database) error
	ResolveSeeds(ctx context.Context, task string, files []*volumepb.SeedConflict) (replace []string, err error)
}

// dataNames returns the names of the named volumes, also of those that are not local, or only of the local ones; and the binds with data.
func dataNames(mounts []mount.Mount, localOnly bool) (names []string) {
	for _, m := range mounts {
		name := volume.DataBind(m)
		if m.Type == mount.TypeVolume && volumes.CheckName(m.Source) == nil && (!localOnly || volume.IsLocal(m)) {
			name = m.Source
		}
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// claimData returns nil when the container may be made. It names the unnamed volumes of a slot that keeps them, and makes the directories of
// binds, which the cluster must know of before anything is written there.
// It reports whether the task is a replica of a Compose service with data on this node.
func (t *controller) claimData(ctx context.Context, req container.CreateRequest, img image.Image) (slotHasData bool, _ error) {
	if t.Data == nil {
		return false, nil
	}
	hc := req.HostConfig
	named := t.withSlotVolumes(hc, img)
	names := dataNames(named, true)
	if len(names) == 0 {
		return false, nil
	}
	answer, err := t.Data.Prepare(ctx, t.a.TaskId, names)
	if err != nil {
		return false, err
	}
	keeps := slices.Contains(answer.GetKeepUnnamed(), t.a.TaskId)
	if keeps {
		hc.Mounts = named
	}
	return keeps, t.createFolders(ctx, req, img, answer.GetProjectFolders())
}

// withSlotVolumes returns the mounts of a container as they are if its slot keeps its unnamed volumes.
func (t *controller) withSlotVolumes(hc *container.HostConfig, img image.Image) []mount.Mount {
	var labels map[string]string
	_ = json.Unmarshal(t.a.ServiceLabelsJson, &labels) // none then
	if !project.ReadAsCompose(labels) || hc.VolumeDriver != "" || len(hc.VolumesFrom) > 0 {
		return hc.Mounts
	}
	mounts, taken := slices.Clone(hc.Mounts), map[string]bool{}
	for _, m := range mounts {
		taken[path.Clean(m.Target)] = true
	}
	for target := range hc.Tmpfs {
		taken[path.Clean(target)] = true
	}

	declared := slices.Sorted(maps.Keys(img.Config.Config.Volumes))
	if volume.IsRedisImage(t.spec.ContainerSpec.Image) && !taken[volume.CacheDirectory] {
		isDeclared := slices.ContainsFunc(declared, func(target string) bool { return path.Clean(target) == volume.CacheDirectory })

		// Compose keeps undeclared files by keeping the container. A read-only container has none.
		if isDeclared || !hc.ReadonlyRootfs {
			taken[volume.CacheDirectory] = true
			mounts = append(mounts, t.redisMount(img, isDeclared, labels[api.StackLabel]))
		}
	}
	for _, target := range declared {
		if !taken[path.Clean(target)] {
			taken[path.Clean(target)] = true
			mounts = append(mounts, mount.Mount{Type: mount.TypeVolume, Target: target})
		}
	}
	for i, m := range mounts {
		if m.Source != "" || m.ReadOnly || !volume.IsLocal(m) {
			continue
		}
		var o mount.VolumeOptions
		if m.VolumeOptions != nil {
			o = *m.VolumeOptions
		}
		own := map[string]string{volume.LabelUnnamed: m.Target, api.StackLabel: labels[api.StackLabel]}
		maps.Copy(own, o.Labels)
		o.Labels = own
		mounts[i].Source, mounts[i].VolumeOptions = volume.UnnamedName(t.a.ServiceName, t.a.Slot, m.Target), &o
	}
	return mounts
}

// redisMount returns the mount for the files of a Redis whose service mounts nothing there.
func (t *controller) redisMount(img image.Image, isDeclared bool, stack string) mount.Mount {
	exists := func(name string) bool {
		_, err := os.Lstat(t.VolumePath(name))
		return err == nil
	}
	slot := volume.RedisSlot{
		Persists:      !volume.IsCache(t.spec.ContainerSpec, volume.CacheDirectory),
		ImageDeclares: isDeclared,
		HasDeclared:   exists(volume.UnnamedName(t.a.ServiceName, t.a.Slot, volume.CacheDirectory)),
		HasUndeclared: exists(volume.UndeclaredCacheName(t.a.ServiceName, t.a.Slot)),
	}

	if slot.UsesUndeclared() {
		return t.undeclaredCache(img, stack)
	}
	return mount.Mount{Type: mount.TypeVolume, Target: volume.CacheDirectory}
}

// undeclaredCache returns the mount of this task's folder in its slot's undeclared volume. The folder is made when the container starts.
func (t *controller) undeclaredCache(img image.Image, stack string) mount.Mount {
	folder := volumes.TaskFolder{
		ImageID:      img.ID.Encoded(),
		Tag:          volumes.TagOf(t.spec.ContainerSpec.Image),
		ImageCreated: img.Created,
		TaskID:       t.a.TaskId,
	}

	return mount.Mount{
		Type:   mount.TypeVolume,
		Source: volume.UndeclaredCacheName(t.a.ServiceName, t.a.Slot),
		Target: volume.CacheDirectory,
		VolumeOptions: &mount.VolumeOptions{
			Labels:  map[string]string{volume.LabelUnnamed: volume.CacheDirectory, api.StackLabel: stack},
			Subpath: folder.Name(),
			NoCopy:  true, // A new folder has the image's files already.
		},
	}
}

// awaitData returns nil when the container may start.
func (t *controller) awaitData(ctx context.Context, r record.Container) error {
	if t.Data == nil || len(r.HostConfig.Mounts) == 0 {
		return nil
	}

	seen, err := t.serverProgram(ctx, r)
	if err != nil {
		return err
	}

	// The managers also learn of a server that shares no directory, so that they can refuse it a second replica.
	names := dataNames(r.HostConfig.Mounts, false)
	var database *volumepb.Database
	if server, _ := volume.ServerOf(t.spec.ContainerSpec, seen); server.Directory != "" || seen.Name != "" && len(names) > 0 {
		database = &volumepb.Database{Program: seen.Name, Directory: seen.Directory}
	}

	if len(names) == 0 && database == nil {
		return nil
	}
	return t.Data.Start(ctx, t.a.TaskId, names, database)
}

// serverProgram returns the database server that a container runs, unless the name of its image tells the managers as much.
func (t *controller) serverProgram(ctx context.Context, r record.Container) (volume.Program, error) {
	command := slices.Concat(r.Config.Entrypoint, r.Config.Cmd)
	if product, _ := volume.DatabaseDirectory(t.spec.ContainerSpec); product != "" || !volume.MayRunServer(command) {
		return volume.Program{}, nil
	}

	img, err := t.Images.Get(ctx, r.Image)
	if err != nil {
		return volume.Program{}, fmt.Errorf("read the image of task %s: %w", t.a.TaskId, err)
	}
	defaults := img.Config.Config
	return volume.ProgramOf(command, r.Config.Env, slices.Concat(defaults.Entrypoint, defaults.Cmd), defaults.Env), nil
}
