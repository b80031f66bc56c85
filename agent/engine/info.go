package engine

import (
	"bufio"
	"context"
	"encoding/json"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"golang.org/x/sys/unix"

	"skein/agent/engine/cdi"
	"skein/agent/engine/kernel"
	"skein/agent/engine/logopts"
	"skein/agent/engine/spec"
	"skein/agent/volumes/plugin"
	"skein/manager/api/checkup"
	"skein/manager/api/site"
)

// Info describes node and engine; the Swarm part is the router's.
func (e *Engine) Info(ctx context.Context) (system.Info, error) {
	in := system.Info{
		ID: e.id, Name: e.cfg.Hostname, ServerVersion: e.cfg.Version, Driver: "overlayfs", LoggingDriver: e.cfg.Log.Fill(container.LogConfig{}).Type, CgroupDriver: "cgroupfs",
		CgroupVersion: kernel.CgroupVersion(), MemoryLimit: kernel.MemoryLimit(), SwapLimit: kernel.MemoryLimit() && kernel.SwapLimit(), CPUCfsPeriod: true, CPUCfsQuota: true, CPUShares: true, CPUSet: true, PidsLimit: true,
		IPv4Forwarding: true, OomKillDisable: kernel.CgroupVersion() == "1", NGoroutines: runtime.NumGoroutine(), NFd: openFiles(), SystemTime: time.Now().Format(time.RFC3339Nano), NEventsListener: e.Bus.Listeners(),
		KernelVersion: kernelVersion(), OperatingSystem: osRelease("PRETTY_NAME"), OSVersion: osRelease("VERSION_ID"), OSType: "linux", Architecture: kernel.Machine(),
		IndexServerAddress: "https://index.docker.io/v1/", NCPU: runtime.NumCPU(), MemTotal: kernel.Memory(), DockerRootDir: e.cfg.StateDir, Labels: orEmpty(e.cfg.Labels),
		DefaultRuntime: spec.Runtime, InitBinary: "docker-init", Runtimes: map[string]system.RuntimeWithStatus{}, CDISpecDirs: orEmpty(e.cfg.CDIDirs), LiveRestoreEnabled: true,
		SecurityOptions: []string{"name=seccomp,profile=builtin", "name=cgroupns"},
		Plugins:         plugins(e.cfg),
		FirewallBackend: &system.FirewallInfo{Driver: "nftables"},
		RegistryConfig:  &registry.ServiceConfig{IndexConfigs: map[string]*registry.IndexInfo{}},
	}
	for _, name := range spec.Runtimes() {
		in.Runtimes[name] = system.RuntimeWithStatus{}
	}
	for _, name := range cdi.Dirs(e.cfg.CDIDirs).Devices() {
		in.DiscoveredDevices = append(in.DiscoveredDevices, system.DeviceInfo{Source: cdi.Driver, ID: name})
	}
	if e.cfg.UserNS != nil {
		in.SecurityOptions = append(in.SecurityOptions, "name=userns")
	}
	for _, s := range append([]string{"127.0.0.0/8", "::1/128"}, e.cfg.Insecure...) {
		if p, err := netip.ParsePrefix(s); err == nil {
			in.RegistryConfig.InsecureRegistryCIDRs = append(in.RegistryConfig.InsecureRegistryCIDRs, p)
		} else {
			in.RegistryConfig.IndexConfigs[s] = &registry.IndexInfo{Name: s}
		}
	}
	if problem := e.nets.Problem(); problem != "" {
		in.Warnings = append(in.Warnings, problem)
	}
	for _, c := range e.containers.All() {
		in.Containers++
		r := c.Record()
		if r.Damage != "" {
			in.Warnings = append(in.Warnings, "WARNING: container "+r.Name+": "+r.Damage)
		}
		switch r.State.Status {
		case container.StateRunning:
			in.ContainersRunning++
		case container.StatePaused:
			in.ContainersPaused++
		default:
			in.ContainersStopped++
		}
	}
	list, err := e.cfg.Images.List(ctx)
	in.Images = len(list)
	return in, err
}

// Version is the engine's version; API versions are the router's to fill in.
func (e *Engine) Version(context.Context) (system.VersionResponse, error) {
	return system.VersionResponse{
		Platform: system.PlatformInfo{Name: "Skein"}, Version: e.cfg.Version, Os: "linux", Arch: runtime.GOARCH, GoVersion: runtime.Version(), KernelVersion: kernelVersion(),
		Components: []system.ComponentVersion{{Name: "Engine", Version: e.cfg.Version}},
	}, nil
}

// Describe is the node's description for managers (task.Executor).
func (e *Engine) Describe(context.Context) ([]byte, error) {
	labels := map[string]string{}
	for _, l := range e.cfg.Labels {
		k, v, _ := strings.Cut(l, "=")
		labels[k] = v
	}

	described := describePlugins(plugins(e.cfg))
	if e.cfg.KernelWireGuard {
		described = append(described, site.KernelWireGuard)
	}
	return json.Marshal(swarm.NodeDescription{
		Hostname:  e.cfg.Hostname,
		Platform:  swarm.Platform{Architecture: kernel.Machine(), OS: "linux"},
		Resources: swarm.Resources{NanoCPUs: int64(runtime.NumCPU()) * 1e9, MemoryBytes: kernel.Memory(), GenericResources: e.cfg.Generic},
		Engine:    swarm.EngineDescription{EngineVersion: e.cfg.Version, Labels: labels, Plugins: described},
	})
}

// plugins lists the node's drivers, built in or not.
func plugins(cfg Config) system.PluginsInfo {
	return system.PluginsInfo{
		Volume:  append([]string{"local"}, plugin.Dirs(cfg.PluginDirs).Names()...),
		Network: []string{"bridge", "host", "ipvlan", "macvlan", "null", "overlay"},
		Log:     logopts.Drivers(),
	}
}

// describePlugins lists those that decide where a task can run.
func describePlugins(p system.PluginsInfo) []swarm.PluginDescription {
	var out []swarm.PluginDescription
	add := func(kind string, names ...string) {
		for _, name := range names {
			out = append(out, swarm.PluginDescription{Type: kind, Name: name})
		}
	}
	add("Volume", p.Volume...)
	add("Network", "overlay", "bridge")
	add("Log", p.Log...)
	if !kernel.MemoryLimit() {
		add(checkup.CgroupPluginType, checkup.NoMemoryController)
	}
	return out
}

func kernelVersion() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return ""
	}
	return unix.ByteSliceToString(u.Release[:])
}

func osRelease(key string) string {
	f, err := os.Open("/etc/os-release")
	if err != nil {
		return "linux"
	}
	defer f.Close()
	sc := bufio.NewScanner(f)
	for sc.Scan() {
		if v, ok := strings.CutPrefix(sc.Text(), key+"="); ok {
			return strings.Trim(v, `"`)
		}
	}
	return "linux"
}

func openFiles() int {
	d, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return 0
	}
	return len(d)
}

func orEmpty(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}
