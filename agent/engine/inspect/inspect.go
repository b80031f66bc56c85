package inspect

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/storage"

	"skein/agent/engine/containers"
	"skein/agent/engine/files"
	"skein/agent/engine/logopts"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
)

// ContainerInspect describes one container.
func (in *Inspector) ContainerInspect(ctx context.Context, ref string, size bool) (container.InspectResponse, error) {
	c, err := in.cfg.Containers.Find(ref)
	if err != nil {
		return container.InspectResponse{}, err
	}
	r := c.Record()
	dir := in.cfg.Containers.Dir(r.ID)
	argv := append(append([]string{}, r.Config.Entrypoint...), r.Config.Cmd...)
	out := container.InspectResponse{
		ID: r.ID, Created: r.Created.Format(time.RFC3339Nano), Path: argv[0], Args: argv[1:], Image: r.Image, Name: "/" + r.Name,
		ResolvConfPath: dir + "/resolv.conf", HostnamePath: dir + "/hostname", HostsPath: dir + "/hosts", LogPath: logopts.Path(dir, r),
		RestartCount: r.State.RestartCount, Driver: "overlayfs", Platform: "linux", HostConfig: hostConfig(r), Config: r.Config,
		Mounts: in.MountPoints(r), ExecIDs: in.cfg.Execs.Running(r.ID), ImageManifestDescriptor: r.Manifest,
		State: &container.State{
			Status: r.State.Status, Running: r.State.Active() || r.State.Status == container.StateRestarting, Paused: r.State.Status == container.StatePaused,
			Restarting: r.State.Status == container.StateRestarting, OOMKilled: r.State.OOMKilled, Pid: r.State.Pid, ExitCode: r.State.ExitCode,
			Error: r.State.Error, StartedAt: stamp(r.State.StartedAt), FinishedAt: stamp(r.State.FinishedAt), Health: health(c, r),
		},
		NetworkSettings: &container.NetworkSettings{SandboxID: r.ID, SandboxKey: in.cfg.Networks.NamespacePath(r), Ports: portMap(r), Networks: r.Networks},
	}
	if len(r.Links) > 0 {
		out.HostConfig.Links = in.cfg.Networks.Links(r)
	}
	out.GraphDriver = in.graphDriver(ctx, r)
	if size {
		rw, all := in.sizes(ctx, r)
		out.SizeRw, out.SizeRootFs = &rw, &all
	}
	return out, nil
}

func health(c *containers.Entry, r record.Container) *container.Health {
	h := c.Health()
	if h != nil && !r.State.Active() {
		h.Status = container.Unhealthy // docker's word for what is not probed any more
	}
	return h
}

// graphDriver names the directories of a container's layers, once it was started. There is no MergedDir: the root is mounted in the
// container's namespace only.
func (in *Inspector) graphDriver(ctx context.Context, r record.Container) *storage.DriverData {
	d := &storage.DriverData{Name: "overlayfs", Data: map[string]string{"ID": r.ID}}
	keys := map[string]string{"lowerdir": "LowerDir", "upperdir": "UpperDir", "workdir": "WorkDir"}
	mounts, _ := in.cfg.Images.Mounts(ctx, r.ID)
	for _, m := range mounts {
		for _, option := range m.Options {
			if name, dir, _ := strings.Cut(option, "="); keys[name] != "" {
				d.Data[keys[name]] = dir
			}
		}
	}
	return d
}

func stamp(t time.Time) string { return t.Format(time.RFC3339Nano) }

// MountPoints lists a container's mounts and volumes.
func (in *Inspector) MountPoints(r record.Container) []container.MountPoint {
	out := []container.MountPoint{}
	add := func(m mount.Mount, mode string) {
		mp := container.MountPoint{Type: m.Type, Source: m.Source, Destination: path.Clean(m.Target), Mode: mode, RW: !m.ReadOnly}
		if m.Type == mount.TypeBind {
			mp.Propagation = spec.Propagation(m)
		}
		if m.Type == mount.TypeImage {
			mp.Name, mp.RW = m.Source, false
		}
		out = append(out, mp)
	}
	for _, b := range r.HostConfig.Binds {
		if m, err := spec.ParseBind(b); err == nil && m.Type == mount.TypeBind {
			add(m, bindMode(b))
		}
	}
	for _, m := range r.HostConfig.Mounts {
		if m.Type != mount.TypeVolume {
			add(m, "")
		}
	}
	for _, m := range r.Inherited {
		add(m, "")
	}
	for _, v := range r.Volumes {
		out = append(out, container.MountPoint{Type: mount.TypeVolume, Name: v.Name, Source: in.cfg.VolumeStore.Path(v.Name), Destination: path.Clean(v.Target), Mode: volumeMode(r.HostConfig, v), Driver: cmp.Or(v.Driver, "local"), RW: !v.ReadOnly})
	}
	return out
}

func portMap(r record.Container) network.PortMap {
	out := network.PortMap{}
	for p := range r.Config.ExposedPorts {
		out[p] = nil
	}
	for _, hp := range r.Published() {
		if p, ok := network.PortFrom(hp.Target, network.IPProtocol(hp.Protocol)); ok {
			b := network.PortBinding{HostIP: shownHostIP(hp.HostIP)}
			if hp.Published != 0 { // 0: it is reached at the container's address
				b.HostPort = strconv.Itoa(int(hp.Published))
			}
			out[p] = append(out[p], b)
		}
	}
	return out
}

// sizes are how many bytes the container has in files of its own, and with those of its image.
func (in *Inspector) sizes(ctx context.Context, r record.Container) (rw, all int64) {
	rw = in.SizeRw(ctx, r)
	if img, err := in.cfg.Images.Get(ctx, r.Image); err == nil {
		return rw, rw + img.Size
	}
	return rw, rw
}

// SizeRw is how many bytes the container has in files of its own.
func (in *Inspector) SizeRw(ctx context.Context, r record.Container) (sum int64) {
	mounts, err := in.cfg.Images.Mounts(ctx, r.ID)
	if err != nil {
		return 0 // it was never started
	}
	sum, err = files.Size(ctx, mounts)
	if err != nil {
		in.cfg.Logger.Warn("measure a container's writable layer", "container", r.Name, "err", err)
	}
	return sum
}

// bindMode is the third part of SOURCE:TARGET:MODE.
func bindMode(bind string) string {
	if f := strings.SplitN(bind, ":", 3); len(f) == 3 {
		return f[2]
	}
	return ""
}

// volumeMode is the mode that the request gave a volume. Docker shows "z", shared among containers, for one that was given none.
func volumeMode(hc *container.HostConfig, v record.Volume) string {
	for _, b := range hc.Binds {
		if m, err := spec.ParseBind(b); err == nil && m.Target == v.Target {
			return cmp.Or(bindMode(b), "z")
		}
	}
	if slices.ContainsFunc(hc.Mounts, func(m mount.Mount) bool { return m.Target == v.Target }) {
		return "z"
	}
	return "" // of the image or another container
}
