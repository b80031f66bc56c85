// Package buildstep runs the processes of image builds in containers like all others of the node: same sandbox, limits, network and
// supervisor, but without a record.
//
// A step's root filesystem and mounts are this process's alone: the supervisor gets them as descriptors. A step ends with its context. What a
// killed daemon leaves of it, the next engine removes as it does with everything that has no record. Used by cmd/daemon for package runtime/build.
package buildstep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/agent/engine/localnet"
	"skein/agent/engine/oom"
	"skein/agent/engine/transient"
	"skein/runtime"
	"skein/runtime/build"
	"skein/runtime/protect"
)

// defaultHostname is what steps find in the field's builders, too.
const defaultHostname = "buildkitsandbox"

// Runner is a build.Runner.
type Runner struct {
	containers *transient.Preparer
	memory     *oom.Service
	supervisor runtime.Supervisor
	log        *slog.Logger
}

// New returns a Runner for an engine that is Ready by the time of the first step.
func New(containers *transient.Preparer, memory *oom.Service, s runtime.Supervisor, log *slog.Logger) *Runner {
	return &Runner{containers: containers, memory: memory, supervisor: s, log: log}
}

// Start makes the step's container and executes its first process.
func (r *Runner) Start(ctx context.Context, s build.Step) (build.Container, error) {
	t, err := containerOf(s)
	if err != nil {
		return nil, fmt.Errorf("build step %s: %w", s.ID, err)
	}
	c := &step{runner: r, spec: t, process: s.Process, ended: map[string]chan runtime.Exit{}, done: make(chan struct{})}
	following, stop := context.WithCancel(context.WithoutCancel(ctx))
	events, err := r.containers.Events(following)
	if err != nil {
		stop()
		return nil, fmt.Errorf("build step %s: %w", s.ID, err)
	}
	go c.follow(events) // ends with stop
	exit := c.expect("")
	output, err := c.start(ctx, s)
	if err != nil {
		err = errors.Join(err, c.remove(context.WithoutCancel(ctx), exit))
		stop()
		return nil, fmt.Errorf("build step %s: %w", s.ID, err)
	}
	go func() {
		defer close(c.done)
		defer stop()
		c.code, c.err = c.await(ctx, exit, output)
	}()
	return c, nil
}

// containerOf says what the step is in the engine's words.
func containerOf(s build.Step) (transient.Container, error) {
	if s.ID == "" || s.Root == "" || len(s.Process.Args) == 0 {
		return transient.Container{}, fmt.Errorf("it needs an id, a root filesystem and a command: %w", errdefs.ErrInvalidArgument)
	}
	t := transient.Container{ID: s.ID, Root: s.Root, Config: processConfig(s.Process), RejectMetadata: s.RejectMetadata}
	t.Config.Hostname = cmp.Or(s.Hostname, defaultHostname)
	hc := &t.Host
	hc.Privileged, hc.ReadonlyRootfs, hc.CgroupParent = s.Privileged, s.ReadOnlyRoot, s.CgroupParent
	// A user namespace's maps cannot be put over the builder's mounts, as kernels know none for overlays.
	hc.UsernsMode = "host"
	switch s.Network {
	case "", "default":
		hc.NetworkMode = "bridge"
	case build.NetworkSeparate:
		hc.NetworkMode = localnet.GatewayBridge
	case "none", "host":
		hc.NetworkMode = container.NetworkMode(s.Network)
	default:
		return t, fmt.Errorf("network %q: build steps support default, none and host: %w", s.Network, errdefs.ErrInvalidArgument)
	}
	l := s.Resources
	hc.Memory, hc.MemorySwap, hc.CPUShares, hc.CPUPeriod, hc.CPUQuota = l.MemoryBytes, l.MemorySwapBytes, int64(l.CPUShares), int64(l.CPUPeriod), l.CPUQuota
	hc.CpusetCpus, hc.CpusetMems = l.CPUs, l.MemNodes
	hc.OomScoreAdj = protect.YieldingOOMScore
	for _, h := range s.ExtraHosts {
		hc.ExtraHosts = append(hc.ExtraHosts, h.Name+":"+h.Addr.String())
	}
	for _, u := range s.Ulimits {
		hc.Ulimits = append(hc.Ulimits, &container.Ulimit{Name: u.Name, Soft: u.Soft, Hard: u.Hard})
	}
	return t, nil
}

// yieldProcessor lowers the weight of a created step, unless its build has chosen one. The weight is not among the step's limits, because
// a host without the cpu controller would then refuse to build.
func (c *step) yieldProcessor(ctx context.Context) {
	if c.spec.Host.CPUShares != 0 {
		return
	}
	weight := &specs.LinuxResources{CPU: &specs.LinuxCPU{Shares: new(uint64(protect.YieldingCPUShares))}}
	if err := c.runner.supervisor.Update(ctx, c.spec.ID, weight); err != nil {
		c.runner.log.Info("a build step keeps the processor weight of a task", "step", c.spec.ID, "err", err)
	}
}

func processConfig(p build.Process) container.Config {
	dir := cmp.Or(p.Dir, "/")
	return container.Config{Cmd: p.Args, Env: p.Env, User: p.User, WorkingDir: path.Clean(dir), Tty: p.Terminal, OpenStdin: p.Stdin != nil}
}

// config completes the engine's configuration with what only a step has. The trees are the caller's to close, also after an error.
func (c *step) config(ctx context.Context, s build.Step) (runtime.Config, error) {
	cfg, err := c.runner.containers.Prepare(ctx, c.spec)
	if err != nil {
		return cfg, err
	}
	p := cfg.Spec.Process
	p.Env = environment(s.Process.Env, p.Env)
	// A mount point for the hostname would stay in the image; the files of the network are the builder's to clean.
	cfg.Spec.Mounts = slices.DeleteFunc(cfg.Spec.Mounts, func(m specs.Mount) bool { return m.Destination == "/etc/hostname" })
	for i := range cfg.Spec.Mounts { // what a step writes there would be lost with it: it shall be told
		if m := &cfg.Spec.Mounts[i]; m.Destination == "/etc/hosts" || m.Destination == "/etc/resolv.conf" {
			m.Options = append(m.Options, "ro")
		}
	}
	root, err := openTree(s.Root)
	if err != nil {
		return cfg, err
	}
	cfg.Trees = append(cfg.Trees, root)
	cfg.Rootfs = []runtime.Mount{{Type: "bind", Source: runtime.TreePath + "0"}}
	if err := makeDir(root, p.Cwd, p.User); err != nil {
		return cfg, fmt.Errorf("working directory %s: %w", p.Cwd, err)
	}
	for _, m := range s.Mounts {
		sm := specs.Mount{Destination: m.Target, Type: m.Type, Source: m.Type, Options: slices.Clone(m.Options)}
		switch m.Type {
		case "tmpfs":
			if m.ReadOnly {
				sm.Options = append(sm.Options, "ro")
			}
		case "bind":
			fd, err := openTree(m.Source)
			if err != nil {
				return cfg, fmt.Errorf("mount on %s: %w", m.Target, err)
			}
			sm.Source = fmt.Sprintf("%s%d", runtime.TreePath, len(cfg.Trees))
			cfg.Trees = append(cfg.Trees, fd)
			if m.ReadOnly {
				sm.Options = append(sm.Options, "rro")
			}
		default:
			return cfg, fmt.Errorf("mount on %s: type %q: build steps support bind and tmpfs: %w", m.Target, m.Type, errdefs.ErrInvalidArgument)
		}
		cfg.Spec.Mounts = append(cfg.Spec.Mounts, sm)
	}
	return cfg, nil
}

// environment is the build's own, with a home and a search path where it has none: what else containers get would differ from the image's.
func environment(own, all []string) []string {
	out := slices.Clone(own)
	for _, kv := range all {
		if k, _, _ := strings.Cut(kv, "="); (k == "HOME" || k == "PATH") && !slices.ContainsFunc(own, func(o string) bool { return strings.HasPrefix(o, k+"=") }) {
			out = append(out, kv)
		}
	}
	return out
}

// openTree clones what is mounted at a path, as a mount that is attached nowhere and takes no part in what is mounted here.
func openTree(p string) (int, error) {
	fd, err := unix.OpenTree(unix.AT_FDCWD, p, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE|unix.AT_SYMLINK_NOFOLLOW)
	if err != nil {
		return -1, fmt.Errorf("clone the mount of %s: %w", p, err)
	}
	private := unix.MountAttr{Propagation: unix.MS_PRIVATE}
	if err := unix.MountSetattr(fd, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, &private); err != nil {
		unix.Close(fd)
		return -1, fmt.Errorf("make the mount of %s private: %w", p, err)
	}
	return fd, nil
}
