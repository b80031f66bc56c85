package engine

import (
	"context"
	"os"
	"path/filepath"

	"github.com/opencontainers/runtime-spec/specs-go"

	"skein/agent/engine/containers"
	"skein/agent/engine/files"
	"skein/agent/engine/record"
	"skein/agent/engine/snapshots"
	"skein/agent/engine/spec"
	"skein/runtime"
	"skein/runtime/hooks"
	"skein/runtime/rootfs"
)

// node is what package spec needs of this engine.
func (e *Engine) node() spec.Node {
	return spec.Node{Hostname: e.cfg.Hostname, StateDir: e.cfg.StateDir, UserNS: e.cfg.UserNS, Log: e.cfg.Log, CDI: e.cfg.CDIDirs, Find: func(ref string) (record.Container, error) {
		c, err := e.containers.Find(ref)
		if err != nil {
			return record.Container{}, err
		}
		return c.Record(), nil
	}}
}

// runtimeConfig is the configuration that the runtime starts a container with. It makes the directory of its root filesystem.
func (e *Engine) runtimeConfig(r record.Container, rootfs []runtime.Mount, netns string) (runtime.Config, error) {
	cfg, err := e.node().Build(r, spec.Parts{Rootfs: rootfs, Dir: e.containers.Dir(r.ID), NetworkFiles: e.Networks.FilesDir(r), Files: fileMounts(r), NetNS: netns, Volume: e.volumes.Path})
	if err != nil {
		return runtime.Config{}, err
	}
	if cfg.Spec.Hooks == nil { // only they need a bundle; each container mounts there in its own namespace
		cfg.Spec.Root.Path = filepath.Join(e.cfg.StateDir, "rootfs")
	}
	return cfg, os.MkdirAll(cfg.Spec.Root.Path, 0o700)
}

// createProcess has the supervisor create a container with the images that it mounts, and runs the hooks of its devices.
func createProcess(ctx context.Context, node Config, r record.Container, cfg runtime.Config) error {
	trees, err := snapshots.Open(ctx, node.Images, r, cfg.Spec.Mounts...)
	if err != nil {
		return err
	}
	defer trees.Close()
	cfg.Trees = trees
	if r.HostConfig.AutoRemove || r.Task != "" { // others keep theirs, for an export or a copy after the run
		cfg.Rootfs = files.WithMountPoints(cfg.Rootfs, node.MountPoints)
	}
	if r.HostConfig.AutoRemove { // nobody reads its files after a power loss
		cfg.Rootfs = rootfs.Volatile(cfg.Rootfs)
	}
	return hooks.Create(ctx, node.Supervisor, cfg)
}

// identifyJoins puts ids in the place of names where the record, of an older version, says whose namespaces the container shares.
func (e *Engine) identifyJoins(c *containers.Entry) {
	r := c.Record()
	hc := *r.HostConfig
	if e.node().IdentifyJoins(&hc) != nil || hc.PidMode == r.HostConfig.PidMode && hc.IpcMode == r.HostConfig.IpcMode && hc.NetworkMode == r.HostConfig.NetworkMode {
		return // a start says what is missing
	}
	if err := c.Update(func(r *record.Container) { r.HostConfig = &hc }); err != nil {
		e.log.Error("record the ids of containers whose namespaces are shared", "container", r.Name, "err", err)
	}
}

// fileMounts binds a container's secrets and configs.
func fileMounts(r record.Container) []specs.Mount {
	var out []specs.Mount
	for _, f := range r.Files {
		exec := "noexec"
		st, err := os.Stat(f.Source) // the start reports one that is missing
		if err == nil && st.Mode()&0o111 != 0 {
			exec = "exec"
		}
		out = append(out, specs.Mount{Destination: f.Target, Type: "bind", Source: f.Source, Options: []string{"bind", "rprivate", "ro", "nosuid", "nodev", exec}})
	}
	return out
}
