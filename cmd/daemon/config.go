// Package daemon builds a node's daemon from its parts: engine, API, agent, and — while the node's role says so — manager. It knows
// everyone and decides nothing. Shutting it down, or killing it, leaves containers and their network running.
package daemon

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/agent/engine/generic"
	"skein/agent/engine/logopts"
	"skein/manager"
)

// Config of a daemon. Every member is a flag, an environment variable SKEIN_<FLAG>, and a key of the config file, in this order of weight.
type Config struct {
	KeptLogs KeptLogs

	StateDir           string
	RunDir             string
	Socket             string
	SocketGroup        string
	DockerSocket       string
	APIAddr            string
	APINames           []string
	ListenAddr         string
	AdvertiseAddr      string
	DataPathAddr       string
	Hostname           string
	CgroupParent       string
	UsernsRemap        string
	Insecure           []string
	Mirrors            []string
	Labels             []string
	Generic            []string
	LogLevel           string
	Monitoring         Monitoring
	LogDriver          string
	LogOptions         []string
	CDIDirs            []string
	PluginDirs         []string
	DiskReserve        string
	BuildCache         string
	RegistryPort       int
	NoCopies           bool
	ImageCleanup       int
	ACMEDNSHook        string
	ACMEPrivate        bool
	UserspaceWireGuard bool
	WireGuardKeyLife   time.Duration

	reserve    int64 // DiskReserve in bytes
	buildCache int64 // BuildCache in bytes; 0: a tenth of the disk
	generic    []swarm.GenericResource
}

const (
	envPrefix     = "SKEIN_"
	maxSocketPath = 103 // 107, and four for the name it is made under

	defaultRegistryPort = 2378                  // beside the cluster's, and not 5000, where many run a registry in a container
	registryCerts       = "/etc/docker/certs.d" // where docker's users put certificates of registries
)

func (c *Config) flags(f *pflag.FlagSet) {
	host, _ := os.Hostname()
	c.Monitoring.flags(f)
	f.StringVar(&c.StateDir, "state-dir", "/var/lib/skein", "directory of persistent data: cluster state, certificates, images, containers")
	f.StringVar(&c.RunDir, "run-dir", "/run/skein", "directory of sockets and namespaces; emptied by a reboot")
	f.StringVar(&c.Socket, "socket", "", "unix socket of the Docker Engine API (default RUN-DIR/skein.sock)")
	f.StringVar(&c.SocketGroup, "socket-group", "docker", "group that may use the socket, when it exists; its members are as good as root")
	f.StringVar(&c.DockerSocket, "docker-socket", "", "path to link to the socket if nothing is there, or none (default "+dockerSocket+" for the default socket)")
	f.StringVar(&c.APIAddr, "api-addr", "", "ADDRESS:PORT at which a manager serves the API to users over mutual TLS, as 0.0.0.0:2376 (default: nowhere)")
	f.StringSliceVar(&c.APINames, "api-name", nil, "further DNS name or address under which clients reach --api-addr")
	f.StringVar(&c.ListenAddr, "listen-addr", "0.0.0.0:2377", "address for other nodes, used once the node is in a cluster: gRPC, Raft and gossip streams over TCP in mutual TLS, memberlist's encrypted packets over UDP")
	f.StringVar(&c.AdvertiseAddr, "advertise-addr", "", "address or interface under which other nodes reach this one (default: chosen at init and join)")
	f.StringVar(&c.DataPathAddr, "data-path-addr", "", "address for VXLAN packets (default: the advertised one)")
	f.BoolVar(&c.UserspaceWireGuard, "userspace-wireguard", false, "encrypt in the daemon even if the kernel has WireGuard")
	f.DurationVar(&c.WireGuardKeyLife, "wireguard-key-life", 12*time.Hour, "time after which the node replaces its WireGuard key")
	f.StringVar(&c.Hostname, "hostname", host, "name of this node")
	f.StringVar(&c.CgroupParent, "cgroup-parent", "/skein", "cgroup below which all of this node's groups are made")
	f.StringVar(&c.UsernsRemap, "userns-remap", "", "run containers in user namespaces with the ranges of USER[:GROUP] (or \"default\": dockremap) in /etc/subuid and /etc/subgid")
	f.StringSliceVar(&c.Insecure, "insecure-registry", nil, "registry (host:port or CIDR) to reach without TLS; loopback is always allowed")
	f.StringSliceVar(&c.Mirrors, "registry-mirror", nil, "mirror of Docker Hub to ask first (URL)")
	f.StringSliceVar(&c.Labels, "label", nil, "engine label key=value, for placement constraints engine.labels.KEY")
	f.StringSliceVar(&c.Generic, "node-generic-resource", nil, "resource that services may reserve: KIND=ID once for each, or KIND=NUMBER (gpu=GPU-1, ssd=3)")
	f.StringVar(&c.LogLevel, "log-level", "info", "debug, info, warn or error")
	f.StringSliceVar(&c.CDIDirs, "cdi-spec-dir", []string{"/etc/cdi", "/var/run/cdi"}, "directory of CDI files, which describe devices such as GPUs (GPU support is experimental)")
	f.StringSliceVar(&c.PluginDirs, "plugin-dir", []string{"/run/docker/plugins", "/etc/docker/plugins", "/usr/lib/docker/plugins"}, "directory of the sockets, .spec and .json files of volume plugins")
	f.StringVar(&c.LogDriver, "log-driver", "json-file", "default log driver of containers: json-file, local, syslog, journald, fluentd, gelf or none")
	f.StringArrayVar(&c.LogOptions, "log-opt", nil, "option of that log driver, as max-size=20m (in the config file an object, log-opts, as docker has it); without max-size and max-file, json-file keeps 5 files of 20 MB")
	c.KeptLogs.flags(f)
	f.StringVar(&c.BuildCache, "build-cache", "", "size limit of the build cache, such as 20g; the least recently used parts go first (default: a tenth of the disk)")
	f.StringVar(&c.DiskReserve, "disk-reserve", "64m", "free space below which a manager hands over the leadership, or else refuses deploys, so that a full disk cannot damage the log")
	f.BoolVar(&c.NoCopies, "no-registry-copies", false, "keep no spare copies here of images that were built on, pushed to or pulled by other nodes")
	f.IntVar(&c.RegistryPort, "registry-port", defaultRegistryPort, "port of this node's image registry, on loopback and in a cluster also on the advertised address; 0: none")
	f.IntVar(&c.ImageCleanup, "image-cleanup", 85, "disk usage in percent at which to remove unused images that can be pulled again, old builds that have a tag, versions that only a rollback needs, and the files of ended tasks; 0: never remove any of them")
	f.StringVar(&c.ACMEDNSHook, "acme-dns-hook", "", "program that publishes TXT records for wildcard certificates, on managers; run as: PROGRAM present|cleanup NAME VALUE")
	f.BoolVar(&c.ACMEPrivate, "acme-private-only", false, "order no certificates from a CA at a public address")
}

// clusterDir has all that the node keeps of its cluster.
func (c *Config) clusterDir() string { return filepath.Join(c.StateDir, "cluster") }

func (c *Config) resticDir() string { return filepath.Join(c.StateDir, "engine", "restic") }

func (c *Config) imagesDir() string { return filepath.Join(c.StateDir, "images") }

func (c *Config) acme() manager.ACME {
	return manager.ACME{DNSHook: c.ACMEDNSHook, AllowPublic: !c.ACMEPrivate}
}

// load fills flags that were not given from the environment, then from the config file.
func load(f *pflag.FlagSet, file string, fileGiven bool) error {
	fromFile, err := readConfig(f, file, fileGiven)
	if err != nil {
		return err
	}
	var bad error
	f.VisitAll(func(fl *pflag.Flag) {
		if fl.Changed || bad != nil || fl.Name == "help" || fl.Name == "config" {
			return
		}
		env := envPrefix + strings.ToUpper(strings.ReplaceAll(fl.Name, "-", "_"))
		if v, ok := os.LookupEnv(env); ok {
			if err := fl.Value.Set(v); err != nil {
				bad = fmt.Errorf("environment variable %s=%q: %w", env, v, err)
			}
			return
		}
		if key, ok := fromFile[fl.Name]; ok {
			_ = f.SetAnnotation(fl.Name, noteWhere, []string{key.where}) // the flag exists
			if err := setAny(fl, key.value); err != nil {
				bad = fmt.Errorf("%s: key %q: %w", key.where, fl.Name, err)
			}
		}
	})
	return bad
}

func setAny(fl *pflag.Flag, v any) error {
	sv, isSlice := fl.Value.(pflag.SliceValue)
	switch v := v.(type) {
	case string:
		return fl.Value.Set(v)
	case bool:
		return fl.Value.Set(strconv.FormatBool(v))
	case float64:
		return fl.Value.Set(strconv.FormatFloat(v, 'f', -1, 64))
	case []any:
		if !isSlice {
			return errors.New("wants one value, not a list")
		}
		out := make([]string, 0, len(v))
		for _, x := range v {
			text, ok := x.(string)
			if !ok {
				return fmt.Errorf("wants a list of strings, not %v", x)
			}
			out = append(out, text)
		}
		return sv.Replace(out)
	}
	if isSlice {
		return errors.New("wants a list of strings")
	}
	return errors.New("wants a string, a number or true or false")
}

func (c *Config) validate() error {
	if err := c.KeptLogs.validate(); err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return fmt.Errorf("the daemon needs root: it makes namespaces, mounts and network devices")
	}
	if err := c.acme().Check(); err != nil {
		return err
	}
	if c.WireGuardKeyLife < 5*time.Second {
		return fmt.Errorf("%w %v: want at least 5s", badFlag("wireguard-key-life"), c.WireGuardKeyLife)
	}
	if c.Socket == "" {
		c.Socket = filepath.Join(c.RunDir, "skein.sock")
	}
	for _, p := range []struct {
		name string
		path *string
	}{{"state-dir", &c.StateDir}, {"run-dir", &c.RunDir}, {"socket", &c.Socket}, {"cgroup-parent", &c.CgroupParent}} {
		if !filepath.IsAbs(*p.path) {
			return fmt.Errorf("%w %q: want an absolute path", badFlag(p.name), *p.path)
		}
		*p.path = filepath.Clean(*p.path)
	}
	if len(c.Socket) > maxSocketPath {
		return fmt.Errorf("%w %q: the path has %d bytes, the kernel takes %d", badFlag("socket"), c.Socket, len(c.Socket), maxSocketPath)
	}
	if c.CgroupParent == "/" {
		return fmt.Errorf("%w: the root group belongs to the whole machine: name one of our own, as /skein", badFlag("cgroup-parent"))
	}
	if ap, err := netip.ParseAddrPort(c.ListenAddr); err != nil || ap.Port() == 0 {
		return fmt.Errorf("%w %q: want ADDRESS:PORT", badFlag("listen-addr"), c.ListenAddr)
	}
	if err := errors.Join(c.validateAccess(), c.Monitoring.validate()); err != nil {
		return err
	}
	if c.Hostname == "" || len(c.Hostname) > 63 || strings.ContainsFunc(c.Hostname, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("%w %q: want 1 to 63 printable characters", badFlag("hostname"), c.Hostname)
	}
	var err error
	if c.ImageCleanup != 0 && (c.ImageCleanup < 20 || c.ImageCleanup > 99) {
		return fmt.Errorf("%w %d: want 20 to 99 percent, or 0 for never", badFlag("image-cleanup"), c.ImageCleanup)
	}
	if c.reserve, err = units.RAMInBytes(c.DiskReserve); err != nil || c.reserve < 1 {
		return fmt.Errorf("%w %q: want a size, as 64m", badFlag("disk-reserve"), c.DiskReserve)
	}
	if c.BuildCache != "" {
		if c.buildCache, err = units.RAMInBytes(c.BuildCache); err != nil || c.buildCache < 1 {
			return fmt.Errorf("%w %q: want a size, as 20g", badFlag("build-cache"), c.BuildCache)
		}
	}
	if c.RegistryPort < 0 || c.RegistryPort > 65535 {
		return fmt.Errorf("%w %d: want 1 to 65535, or 0 for no registry", badFlag("registry-port"), c.RegistryPort)
	}
	for _, l := range c.Labels {
		if k, _, ok := strings.Cut(l, "="); !ok || k == "" {
			return fmt.Errorf("%w %q: want key=value", badFlag("label"), l)
		}
	}
	if c.generic, err = generic.Parse(c.Generic); err != nil {
		return fmt.Errorf("%w: %w", badFlag("node-generic-resource"), err)
	}
	if err := c.logs().Check(); err != nil {
		return fmt.Errorf("%w and %w: %w", badFlag("log-driver"), badFlag("log-opt"), err)
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.LogLevel) {
		return fmt.Errorf("%w %q: want debug, info, warn or error", badFlag("log-level"), c.LogLevel)
	}
	return nil
}

// validateAccess checks the further ways to the API.
func (c *Config) validateAccess() error {
	if link := c.dockerLink(); link != "" && (!filepath.IsAbs(link) || filepath.Clean(link) == c.Socket) {
		return fmt.Errorf("%w %q: want an absolute path other than the socket's, or none", badFlag("docker-socket"), link)
	}
	if ap, err := netip.ParseAddrPort(c.APIAddr); c.APIAddr != "" && (err != nil || ap.Port() == 0) {
		return fmt.Errorf("%w %q: want ADDRESS:PORT, as 0.0.0.0:2376", badFlag("api-addr"), c.APIAddr)
	}
	if len(c.APINames) > 0 && c.APIAddr == "" {
		return fmt.Errorf("%w needs --api-addr", badFlag("api-name"))
	}
	return nil
}

// logs is how logs are kept by default.
func (c *Config) logs() logopts.Defaults {
	d := logopts.Defaults{Driver: c.LogDriver, Options: map[string]string{}}
	for _, o := range c.LogOptions {
		k, v, _ := strings.Cut(o, "=")
		d.Options[k] = v
	}
	return d
}

func (c *Config) logger() *slog.Logger {
	direct := c.loggerTo(os.Stderr)
	return c.loggerTo(newLogWriter(os.Stderr, func(lines int64) {
		direct.Warn("lines of this log were dropped while it took no writes", "lines", lines)
	}))
}

func (c *Config) loggerTo(out io.Writer) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(c.LogLevel)) // validated
	options := &slog.HandlerOptions{Level: level}
	if c.Monitoring.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(out, options))
	}
	return slog.New(slog.NewTextHandler(out, options))
}

// Command is `skein daemon`.
func Command(version string) *cobra.Command {
	var c Config
	var file string
	cmd := &cobra.Command{
		Use:   "daemon",
		Short: "Run this node",
		Long: `Run this node's daemon: containers, images and networks of this machine behind a Docker Engine API socket and, once it is in a
cluster (skein swarm init, skein swarm join), its agent and manager. Containers are children of a second process, the supervisor, and
keep running when the daemon ends, is killed, or is replaced by a newer one.

Each flag can also be given in the environment (--state-dir as SKEIN_STATE_DIR) or in the config file, a JSON object whose keys are
flag names: {"insecure-registry": ["10.0.0.5:5000"], "log-level": "debug"}.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := load(cmd.Flags(), file, cmd.Flags().Changed("config")); err != nil {
				return err
			}
			if err := c.validate(); err != nil {
				return withLine(cmd.Flags(), err)
			}
			return Run(cmd.Context(), c, version)
		},
	}
	c.flags(cmd.Flags())
	cmd.Flags().StringVar(&file, "config", "/etc/skein/daemon.json", "config file")
	cmd.AddCommand(unitCommand(), uninstallCommand())
	return cmd
}
