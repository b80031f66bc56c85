// Package spec turns what a request wishes for a container into the configuration that the runtime starts it with: it refuses what this node cannot
// do, fills in defaults, and puts the two together with the image. It knows other containers by a look-up only, keeps no state, and starts
// nothing; all that it makes are missing sources of binds that shall be made.
package spec

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"

	"skein/agent/engine/accounts"
	"skein/agent/engine/logopts"
	"skein/agent/engine/record"
	"skein/runtime"
	"skein/runtime/sandbox"
)

// Parts are the places of what a container is made of.
type Parts struct {
	Rootfs       []runtime.Mount
	Dir          string                   // of the container's own files
	NetworkFiles string                   // directory of hosts, hostname and resolv.conf
	Files        []specs.Mount            // secrets and configs
	NetNS        string                   // path of the network namespace; empty shares the node's
	Volume       func(name string) string // directory of a volume
}

// Build puts the runtime's configuration together: image, user's wishes, defaults.
func (n Node) Build(r record.Container, parts Parts) (runtime.Config, error) {
	spec := sandbox.DefaultSpec()
	hc := r.HostConfig
	spec.Root.Path = filepath.Join(parts.Dir, "rootfs")
	spec.Root.Readonly = hc.ReadonlyRootfs
	spec.Hostname = r.Config.Hostname
	spec.Domainname = r.Config.Domainname
	p := spec.Process
	p.Terminal = r.Config.Tty
	if p.Terminal {
		p.ConsoleSize = Box(&hc.ConsoleSize)
	}
	p.Args = append(append([]string{}, r.Config.Entrypoint...), r.Config.Cmd...)
	p.Cwd = cmp.Or(r.Config.WorkingDir, "/")
	user, home, err := accounts.Resolve(parts.Rootfs, r.Config.User, hc.GroupAdd)
	if err != nil {
		return runtime.Config{}, err
	}
	user.Umask = hc.Umask
	p.User = user
	p.Env = Env(r.Config, home, nil)
	if err := setSecurity(spec, hc); err != nil {
		return runtime.Config{}, err
	}
	nodes := map[string]string{}
	if err := setDevices(spec, hc, nodes); err != nil {
		return runtime.Config{}, err
	}
	if err := n.setNamespaces(spec, hc); err != nil {
		return runtime.Config{}, err
	}
	setNetns(spec, parts.NetNS)
	if len(hc.Sysctls) > 0 {
		spec.Linux.Sysctl = hc.Sysctls
	}
	if err := setResources(spec, &hc.Resources); err != nil {
		return runtime.Config{}, err
	}
	if hc.OomScoreAdj != 0 {
		p.OOMScoreAdj = &hc.OomScoreAdj
	}
	p.Rlimits = rlimits(hc.Ulimits)
	setNetDefaults(spec, r)
	if err := addMounts(spec, r, parts); err != nil {
		return runtime.Config{}, err
	}
	if err := n.CDI.Inject(spec, hc.DeviceRequests, nodes); err != nil {
		return runtime.Config{}, err
	}
	p.Env = mergeEnv(nil, p.Env) // a device's variables replace the container's
	if err := n.setUserns(spec, hc, nodes); err != nil {
		return runtime.Config{}, err
	}
	plan, err := logopts.Parse(hc.LogConfig)
	if err != nil {
		return runtime.Config{}, err
	}
	stop, err := ParseSignal(r.Config.StopSignal)
	if err != nil {
		return runtime.Config{}, err
	}
	cfg := runtime.Config{ID: r.ID, Spec: spec, Rootfs: parts.Rootfs, StopSignal: int(stop), StopTimeout: r.Config.StopTimeout, Subpaths: subpaths(r.Volumes), CgroupParent: cgroupParent(hc), OpenStdin: r.Config.OpenStdin, Init: hc.Init != nil && *hc.Init}
	plan.Apply(&cfg, logopts.File(parts.Dir, r))
	return cfg, nil
}

// Env is the environment of a process: that of its container, with further variables.
func Env(cfg *container.Config, home string, further []string) []string {
	base := []string{"PATH=" + sandbox.DefaultPath, "HOSTNAME=" + cfg.Hostname}
	if cfg.Tty {
		base = append(base, "TERM=xterm")
	}
	env := mergeEnv(base, mergeEnv(cfg.Env, further))
	for _, kv := range env {
		if strings.HasPrefix(kv, "HOME=") {
			return env
		}
	}
	return append(env, "HOME="+home)
}

// setNetns joins the namespace by path; empty shares the node's.
func setNetns(spec *specs.Spec, path string) {
	out := slices.DeleteFunc(spec.Linux.Namespaces, func(ns specs.LinuxNamespace) bool { return ns.Type == specs.NetworkNamespace })
	if path != "" {
		out = append(out, specs.LinuxNamespace{Type: specs.NetworkNamespace, Path: path})
	}
	spec.Linux.Namespaces = out
}

// Box is a terminal's size in docker's order, nil without one.
func Box(size *[2]uint) *specs.Box {
	if size == nil || size[0] == 0 || size[1] == 0 {
		return nil
	}
	return &specs.Box{Height: size[0], Width: size[1]}
}
