package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/opencontainers/go-digest"

	"skein/agent/api/gateway"
	"skein/agent/conditions"
	"skein/agent/engine"
	"skein/agent/engine/backups"
	"skein/agent/engine/files"
	"skein/agent/engine/keptlogs"
	"skein/agent/engine/machine"
	"skein/agent/engine/secretfiles"
	"skein/agent/engine/tasks"
	"skein/agent/engine/tasks/seeds"
	"skein/agent/images"
	"skein/agent/images/share"
	"skein/agent/proxy"
	"skein/agent/volumes/csinode"
	"skein/agent/volumes/lease"
	"skein/agent/volumes/standby"
	"skein/cmd/daemon/member"
	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/overlay"
	"skein/overlay/wg"
	"skein/runtime"
	"skein/runtime/image"
)

// daemon holds the node's parts, in the order in which they are made. Each is given what it needs of those before it. Two reach a later
// one, through registryTransport and member.Services, and neither before serve.
type daemon struct {
	cfg        Config
	version    string
	log        *slog.Logger
	supervisor runtime.Supervisor
	conditions *conditions.Monitor
	cluster    *member.Cluster
	share      *share.Share
	store      image.Store
	registry   *images.Registry
	network    machine.Network
	engine     *engine.Engine
	logs       *keptlogs.Store
	csi        *csinode.Server
	tasks      *tasks.Executor
	images     *images.Backend
	backups    *backups.Server
	standbys   *standby.Server
	leases     *lease.Server
	builder    builder
	keeper     *images.Keeper
	proxy      *proxy.Proxy
	monitor    *monitor
	member     *member.Member
	gateway    *gateway.Gateway

	apiPortWarning atomic.Pointer[string] // why api.port is not served

	shutsDown bool // the machine does
}

// run makes the parts, serves, and closes them in the opposite order.
func (d *daemon) run(ctx context.Context) (err error) {
	d.conditions = d.newConditions()
	if d.store, err = d.openStore(); err != nil {
		return fmt.Errorf("image store: %w", err)
	}
	defer d.store.Close()
	if d.registry, err = d.openRegistry(); err != nil {
		return err
	}
	defer d.registry.Close()
	driver, err := overlay.New(overlay.Options{
		RunDir: d.cfg.RunDir, FDStore: d.supervisor, CryptPort: api.CryptPort, Logger: d.log,
		UserspaceWireGuard: d.cfg.UserspaceWireGuard, RotateKeysEvery: d.cfg.WireGuardKeyLife,
		KeyFile: filepath.Join(d.cfg.clusterDir(), "wireguard.json"),
	})
	if err != nil {
		return fmt.Errorf("network: %w", err)
	}
	defer driver.Close() // what removed containers leave goes before the process
	if err := driver.RaiseLimits(); err != nil {
		d.log.Warn(`the kernel's tables stay too small for a busy node: "skein doctor" names the settings`, "err", err)
	}
	d.network = machine.Network{Driver: driver, Log: d.log}
	secrets := secretfiles.New(filepath.Join(d.cfg.RunDir, secretsDir))
	if d.engine, err = d.newEngine(secrets); err != nil {
		return err
	}
	d.engine.Attachments.SetCluster(d.cluster)
	d.engine.Volumes.Sync.IsMember = d.cluster.MayHoldClusterData
	d.logs = d.newKeptLogs()
	d.csi = csinode.New(filepath.Join(d.cfg.RunDir, csiDir), d.engine.Volumes.ReleaseStandIn)
	d.tasks = d.newTasks(secrets)
	if d.images, err = d.newImages(); err != nil {
		return err
	}
	d.backups = d.newBackups(secrets)
	d.standbys = standby.New(standby.Config{Store: d.engine.Volumes.Store(), Engine: d.engine.Volumes, Reserve: d.cfg.reserve, Logger: d.log.With("component", "standby")})
	d.leases = lease.NewServer(d.engine.Leases, lease.Path(filepath.Join(d.cfg.StateDir, "engine", "fences.json")))
	if d.builder, err = d.newBuilder(); err != nil {
		return err
	}
	defer d.builder.Close()
	d.keeper = d.newKeeper()
	d.proxy = proxy.New(proxy.Config{
		Network: d.engine.Networks, Store: d.supervisor, HostInfo: d.network.Facts, DialPage: d.cluster.DialPage, Logger: d.log.With("component", "proxy"),
		Silent: d.network.Silent, Conditions: d.conditions.Current,
		UploadDir: filepath.Join(d.cfg.StateDir, "upload-buffer"), DiskReserve: d.cfg.reserve, Memory: d.availableMemory,
	})
	d.monitor = d.newMonitor()
	d.registry.Share(d.monitor)
	d.member = d.newMember()
	d.gateway = d.newGateway()
	if err := offerDockerSocket(d.cfg); err != nil {
		d.log.Warn("cannot offer the socket under Docker's path", "err", err)
	}
	return d.serve(ctx)
}

// openStore opens the image store, which gets blobs from other nodes and gives them its own.
func (d *daemon) openStore() (image.Store, error) {
	store, err := images.OpenStore(image.Config{
		Root: d.cfg.imagesDir(), Exchange: d.share, Insecure: d.cfg.Insecure, Certs: registryCerts, Mirrors: mirrors(d.cfg.Mirrors),
		Transport: d.registryTransport, Room: diskRoom{d}, Logger: d.log,
	}, buildDir(d.cfg.StateDir), d.log)
	if err != nil {
		return nil, err
	}
	parts, err := image.PartsOf(store)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	d.share.SetContent(share.Content{
		Store: parts.Content, Context: parts.Context,
		Arriving: func(blob digest.Digest) (*os.File, error) { return image.Arriving(store, blob) },
	})
	return store, nil
}

// diskRoom lets the store ask the keeper, which stands on that store and so is made after it.
type diskRoom struct{ d *daemon }

func (r diskRoom) KeptFree(diskSize int64) int64 { return backup.KeptFree(diskSize, r.d.cfg.reserve) }

func (r diskRoom) MakeRoom(ctx context.Context, bytes, missing int64) bool {
	return r.d.keeper.MakeRoom(ctx, bytes, missing)
}

// registryTransport lets the store pull from the node's registry, which stands on that store and so is made after it.
func (d *daemon) registryTransport(r *http.Request) http.RoundTripper {
	if d.registry == nil {
		return nil
	}
	return d.registry.Transport(r)
}

func mirrors(list []string) map[string][]string {
	if len(list) == 0 {
		return nil
	}
	return map[string][]string{"docker.io": list}
}

func (d *daemon) openRegistry() (*images.Registry, error) {
	return images.OpenRegistry(images.RegistryConfig{
		Dir: filepath.Join(d.cfg.StateDir, "registry"), Port: d.cfg.RegistryPort, Store: d.store, Cluster: d.cluster,
		MoveName: d.share.MoveName, Logger: d.log.With("component", "registry"),
	})
}

func (d *daemon) newEngine(secrets *secretfiles.Store) (*engine.Engine, error) {
	remap, err := remapRanges(d.cfg.UsernsRemap, "/etc/subuid", "/etc/subgid")
	if err != nil {
		return nil, err
	}
	return engine.New(engine.Config{
		StateDir: filepath.Join(d.cfg.StateDir, "engine"), MountPoints: filepath.Join(d.cfg.imagesDir(), "mountpoints"),
		Hostname: d.cfg.Hostname, Version: d.version, Insecure: d.cfg.Insecure, Labels: d.cfg.Labels, Generic: d.cfg.generic,
		Log: d.cfg.logs(), CDIDirs: d.cfg.CDIDirs, PluginDirs: d.cfg.PluginDirs, UserNS: remap, Reserve: d.cfg.reserve,
		TotalMemory: d.totalMemory, MemoryGroup: d.memoryGroup, KernelWireGuard: !d.cfg.UserspaceWireGuard && wg.InKernel(),
		Secrets: secrets, Images: d.store, Supervisor: d.supervisor, Network: d.network.Driver, Logger: d.log.With("component", "engine"),
	})
}

func (d *daemon) newTasks(secrets *secretfiles.Store) *tasks.Executor {
	return tasks.New(tasks.Config{
		Hostname: d.cfg.Hostname, Engine: d.engine.API(), Images: d.store, Network: d.network.Driver, Secrets: secrets,
		Data: d.engine.Volumes.Sync, ClusterVolumes: d.csi, Auth: images.TaskAuth(d.cluster.RegistryAuth), Logger: d.log.With("component", "engine"),
		Seeds: seeds.New(filepath.Join(d.cfg.StateDir, "engine", "seeds")), VolumePath: d.engine.API().VolumePath, Writes: d.engine.Volumes,
		Memory:  d.engine.Memory,
		KeepLog: func(task string) { d.logs.Keep(d.engine.API().TaskLog(task)) },
	})
}

func (d *daemon) newBackups(secrets *secretfiles.Store) *backups.Server {
	ofTask := func(task string) string {
		if c := d.engine.TaskContainer(task); c != nil {
			r, _, _ := c.Watch()
			return r.ID
		}
		return ""
	}
	return backups.New(backups.Config{
		Volumes: d.engine.Volumes, Containers: d.engine.API(), OfTask: ofTask, Images: d.images, Pull: d.images.PullAhead, Secrets: secrets,
		Reserve: d.cfg.reserve, ResticDir: d.cfg.resticDir(), Hostname: d.cfg.Hostname, Logger: d.log.With("component", "backups"),
	})
}

func (d *daemon) newImages() (*images.Backend, error) {
	return images.New(images.Config{
		Store: d.store, Containers: d.engine.API(), Emit: d.engine.Bus.ClusterEvent,
		Announce: d.share.SetName, Removed: d.share.Changed, FindBase: d.share.FindBase, Cluster: d.cluster, Outside: d.registry.IsOutside,
		MountPoint: files.IsMountPoint, Logger: d.log.With("component", "images"),
	})
}

func (d *daemon) login() share.Login {
	return share.Login{Images: d.images, Credential: d.cluster.RegistryAuth}
}

// newKeeper returns what keeps the cluster's own images, with the clean-up of all others.
func (d *daemon) newKeeper() *images.Keeper {
	cleanup := &images.Cleanup{
		Images: d.images, Percent: d.cfg.ImageCleanup, Usage: images.DiskUsage(d.cfg.imagesDir()), Outside: d.registry.IsOutside,
		FreeEndedTasks: d.engine.FreeEndedTasks,
		Spared: func(ctx context.Context, img image.Image) bool {
			return slices.ContainsFunc(img.Targets, d.builder.Uses) || d.images.IsCopy(ctx, img)
		},
		Logger: d.log.With("component", "images"),
	}
	return &images.Keeper{
		Cleanup: cleanup, TakesCopies: !d.cfg.NoCopies, Capacity: images.DiskCapacity(d.cfg.imagesDir()),
		Named: d.share.NameSet(), TrimCache: d.builder.Trim, ReleaseImage: d.engine.ReleaseImage,
	}
}
