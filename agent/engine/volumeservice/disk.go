package volumeservice

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/agent/volumes/binds"
	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// disk is this node's data as the cluster sees it (volumesync.Disk).
type disk struct {
	vs    *Service
	sizes sync.Map // name → bytes when it was last measured
}

// dataOf returns the names of the volumes and binds of a container.
func dataOf(r record.Container) (names []string) {
	for _, v := range r.Volumes {
		names = append(names, v.Name)
	}
	for _, m := range r.HostConfig.Mounts {
		if source := volume.DataBind(m); source != "" {
			names = append(names, source)
		}
	}
	return names
}

func (d *disk) List(rescan, measure bool) (list []*volumepb.Found) {
	store, tasks := d.vs.cfg.Store, map[string][]string{}
	if rescan {
		store.Rescan()
	}
	for _, c := range d.vs.cfg.Containers.All() {
		if r := c.Record(); r.Task != "" && r.State.Active() {
			for _, name := range dataOf(r) {
				tasks[name] = append(tasks[name], r.Task)
			}
		}
	}
	names := d.vs.cfg.Binds.Paths()
	for name := range tasks {
		// An earlier release may have started the task. Shares are not reported, so a report need not wait for their servers.
		if path.IsAbs(name) && !slices.Contains(names, name) && !d.vs.cfg.Binds.IsShare(name) {
			names = append(names, name)
		}
	}
	for _, v := range store.List() {
		names = append(names, v.Name)
	}
	slices.Sort(names)
	for _, name := range names {
		f, err := d.look(name, measure)
		if isOutOfReach(err) {
			continue // Its tasks say so.
		}
		if err != nil {
			d.vs.cfg.Logger.Warn("look at a volume", "volume", name, "err", err)
		} else if f != nil && !f.Absent {
			f.Tasks = slices.Sorted(slices.Values(tasks[name]))
			list = append(list, f)
		}
	}
	return list
}

func (d *disk) Cleared() (stamps []*volumepb.Stamp) {
	for name, b := range d.vs.cfg.Binds.ClearedByReboot() {
		stamps = append(stamps, &volumepb.Stamp{Name: name, Id: b.ID, Generation: b.Generation})
	}
	slices.SortFunc(stamps, func(a, b *volumepb.Stamp) int { return strings.Compare(a.Name, b.Name) })
	return stamps
}

func (d *disk) Untracked() *volumepb.Untracked {
	// A plugin may have volumes that this node has never used, and may take minutes to list them.
	if len(d.vs.cfg.Store.Plugins.Names()) > 0 {
		return nil
	}

	var names []string
	for _, v := range d.vs.cfg.Store.List() {
		if !v.Anonymous && !v.Tracked() {
			names = append(names, v.Name)
		}
	}
	if len(names) > volumepb.MaxUntracked {
		return nil
	}
	slices.Sort(names)
	return &volumepb.Untracked{Names: names}
}

func (d *disk) Find(name string) (*volumepb.Found, error) {
	if !path.IsAbs(name) {
		if err := d.vs.cfg.Store.Reload(name); err != nil {
			return nil, err
		}
	}
	return d.look(name, false)
}

func (d *disk) look(name string, measure bool) (f *volumepb.Found, err error) {
	dir := name
	if path.IsAbs(name) {
		f, err = d.lookAtBind(name)
	} else {
		dir = d.vs.cfg.Store.Path(name)
		f, err = d.lookAtVolume(name)
	}
	if err != nil || f == nil || f.Absent {
		d.sizes.Delete(name)
		return f, err
	}
	f.Unwritten = d.vs.unwritten.Has(dir)
	if measure {
		d.sizes.Store(name, volumes.SizeOf(dir))
	}
	f.Size = -1
	if size, known := d.sizes.Load(name); known {
		f.Size = size.(int64)
	}
	return f, nil
}

func (d *disk) lookAtVolume(name string) (*volumepb.Found, error) {
	f := &volumepb.Found{Name: name, Kind: string(volume.Named)}
	v, err := d.vs.cfg.Store.Get(name)
	if err == nil && v.ID == "" {
		return nil, nil
	}
	if err == nil {
		f.Empty, err = d.vs.cfg.Store.Empty(name)
	}
	if cerrdefs.IsNotFound(err) || errors.Is(err, fs.ErrNotExist) {
		f.Absent = true
		return f, nil
	}
	if v.Labels[volume.LabelUnnamed] != "" {
		f.Kind = string(volume.Unnamed)
		f.Target = v.Labels[volume.LabelUnnamed]
	}
	f.Id, f.Generation, f.Stack = v.ID, v.Generation, v.Labels[api.StackLabel]
	f.Restored = v.Restored
	f.WasAhead = v.WasAhead
	return f, err
}

func (d *disk) lookAtBind(source string) (*volumepb.Found, error) {
	// The leader asks for each writable path below /etc. Only a folder counts there, and a path that was looked at is reported from then on.
	if volume.IsBelowEtc(source) && isSingleFile(source) {
		return nil, nil
	}

	b, err := d.vs.reachBind(source)
	if err != nil || b.State == binds.NoData {
		return nil, err
	}
	return &volumepb.Found{Name: source, Kind: string(volume.Bind), SingleFile: isSingleFile(source),
		Absent: b.State == binds.Absent, Id: b.ID, Generation: b.Generation, Empty: b.State == binds.Empty}, nil
}

func isSingleFile(path string) bool {
	st, err := os.Stat(path)
	return err == nil && st.Mode().IsRegular()
}

func (d *disk) Stamp(s *volumepb.Stamp) error {
	if path.IsAbs(s.Name) {
		return d.vs.cfg.Binds.Stamp(s.Name, s.Id, s.Generation)
	}
	if err := d.vs.dropOutdatedCache(s); err != nil {
		return err
	}
	return d.vs.cfg.Store.Stamp(s.Name, s.Id, s.Generation)
}

func (d *disk) Remove(ctx context.Context, name string) error {
	if !path.IsAbs(name) {
		return d.vs.remove(ctx, name, false)
	}
	for task, runs := range d.Holders(name) {
		if runs {
			return errkind.Conflict("task %s runs with %s: remove its service first", task, name)
		}
	}
	b, err := d.vs.cfg.Binds.Forget(name)
	if err == nil {
		d.vs.Sync.Removed(&volumepb.Stamp{Name: name, Id: b.ID, Generation: b.Generation})
	}
	return err
}

func (d *disk) Holders(name string) map[string]bool {
	holders := map[string]bool{}
	for _, c := range d.vs.cfg.Containers.All() {
		r := c.Record()
		if r.Task == "" || r.State.Status == container.StateExited {
			continue
		}
		if slices.Contains(dataOf(r), name) || slices.Contains(d.boundFoldersOf(r), name) {
			holders[r.Task] = r.State.Active()
		}
	}
	return holders
}

// goesWithTask reports whether a volume of a task is unnamed, and one that its slot could keep.
func (d *disk) goesWithTask(v record.Volume) bool {
	if !v.Anonymous || v.ReadOnly {
		return false
	}
	stored, err := d.vs.cfg.Store.Get(v.Name)
	return err != nil || !stored.Mounted() // not found: KeepUnnamed was cut short
}

func (d *disk) Anonymous() (tasks []string) {
	for _, c := range d.vs.cfg.Containers.All() {
		// Only stacks keep them, which spares the leader a report for each task of other services.
		if r := c.Record(); r.Task != "" && r.State.Active() && r.Config.Labels[api.StackLabel] != "" && slices.ContainsFunc(r.Volumes, d.goesWithTask) {
			tasks = append(tasks, r.Task)
		}
	}
	slices.Sort(tasks)
	return tasks
}

// KeepUnnamed renames first and then corrects the container's record. In between, the container's removal would find nothing to delete.
func (d *disk) KeepUnnamed(task string) error {
	all := d.vs.cfg.Containers.All()
	i := slices.IndexFunc(all, func(c *containers.Entry) bool { return c.Record().Task == task })
	if i < 0 {
		return nil
	}
	r := all[i].Record()
	service, rest, _ := strings.Cut(r.Config.Labels["com.docker.swarm.task.name"], ".")
	number, _, _ := strings.Cut(rest, ".")
	slot, _ := strconv.ParseUint(number, 10, 64) // 0 for the node of a global service
	d.vs.use.Lock()
	defer d.vs.use.Unlock()
	kept, store := slices.Clone(r.Volumes), d.vs.cfg.Store
	var errs []error
	for k, v := range kept {
		if !d.goesWithTask(v) {
			continue
		}
		to := volumes.Volume{Name: volume.UnnamedName(service, slot, v.Target), Labels: map[string]string{volume.LabelUnnamed: v.Target, api.StackLabel: r.Config.Labels[api.StackLabel]}}
		if err := store.Rename(v.Name, to); err != nil && !cerrdefs.IsNotFound(err) {
			errs = append(errs, err)
			continue
		}
		kept[k].Name, kept[k].Anonymous = to.Name, false
		d.vs.Sync.Changed()
	}
	return cmp.Or(all[i].Update(func(r *record.Container) { r.Volumes = kept }), errors.Join(errs...))
}
