package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"skein/agent/dockerapi"
	"skein/agent/engine"
	"skein/agent/engine/files"
	"skein/agent/engine/secretfiles"
	"skein/agent/engine/tasks"
	nodeimages "skein/agent/images"
	"skein/agent/images/share"
	"skein/agent/proxy"
	"skein/agent/tracing"
	"skein/manager/api"
	"skein/overlay"
	"skein/runtime"
	"skein/runtime/image"
	"skein/runtime/mountns"
	"skein/runtime/supervisor"
)

// Run runs the daemon until ctx is done. Containers, their network and the supervisor live on.
func Run(ctx context.Context, cfg Config, version string) error {
	log := cfg.logger()
	quietLibraries(log)
	slog.SetDefault(log)
	defer tracing.Start(ctx, cfg.Hostname, version, log)()
	if err := makeDirs(cfg); err != nil {
		return err
	}
	host, err := ownMounts(cfg.StateDir)
	if err != nil {
		log.Warn("the mounts of image builds show on this host until they end", "err", err)
	}
	unlock, err := lock(filepath.Join(cfg.StateDir, "daemon.lock"))
	if err != nil {
		return err
	}
	defer unlock()
	// Not dumpable: nothing of this node may read keys from our memory through /proc.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("become non-dumpable: %w", err)
	}
	sup, err := ensureSupervisor(ctx, cfg, host, log)
	if err != nil {
		return err
	}
	defer sup.Close()
	exchange := share.New(log)
	var own *nodeRegistry // the store pulls from it, too
	imagesDir := filepath.Join(cfg.StateDir, "images")
	images, err := openImages(cfg.StateDir, image.Config{
		Transport: func(r *http.Request) http.RoundTripper { return own.transport(r) },
		Exchange:  exchange, Root: imagesDir, Insecure: cfg.Insecure, Certs: registryCerts, Mirrors: mirrors(cfg.Mirrors), Logger: log.With("component", "image"),
	}, log)
	if err != nil {
		return fmt.Errorf("image store: %w", err)
	}
	defer images.Close()
	if own, err = openRegistry(cfg, images, log.With("component", "registry")); err != nil {
		return err
	}
	defer own.close()
	network, err := overlay.New(overlay.Options{RunDir: cfg.RunDir, FDStore: sup, CryptPort: api.CryptPort,
		Logger: log.With("component", "overlay")})
	if err != nil {
		return fmt.Errorf("network: %w", err)
	}
	defer network.Close() // what removed containers leave goes before the process
	remap, err := remapRanges(cfg.UsernsRemap, "/etc/subuid", "/etc/subgid")
	if err != nil {
		return err
	}
	secrets := secretfiles.New(filepath.Join(cfg.RunDir, secretsDir))
	eng, err := engine.New(engine.Config{
		StateDir: filepath.Join(cfg.StateDir, "engine"), Secrets: secrets, Hostname: cfg.Hostname, Version: version, Images: images, Supervisor: sup, Network: network,
		Insecure: cfg.Insecure, Labels: cfg.Labels, Generic: cfg.generic, Log: cfg.logs(), CDIDirs: cfg.CDIDirs, PluginDirs: cfg.PluginDirs,
		UserNS: remap, MountPoints: filepath.Join(imagesDir, "mountpoints"), Logger: log.With("component", "engine"),
	})
	if err != nil {
		return err
	}
	builder, err := newBuilder(cfg, images, eng, sup, exchange, own.isOutside, log)
	if err != nil {
		return err
	}
	defer builder.Close() // before the image store
	member := newMembership(cfg, eng, sup, network, log)
	member.proxy = proxy.New(proxy.Config{Network: eng.Networks, Store: sup, HostInfo: member.hostInfo, Logger: log.With("component", "proxy")})
	own.join(member)
	monitor := newMonitor(member)
	own.server.Share(monitor)
	eng.Attachments.SetCluster(member)
	auth := &taskAuth{member}
	member.logs = newKeptLogs(member)
	keepLog := func(task string) { member.logs.Keep(eng.API().TaskLog(task)) }
	member.tasks = tasks.New(tasks.Config{KeepLog: keepLog, Engine: eng.API(), Hostname: cfg.Hostname, Images: images, Network: network, Secrets: secrets, Data: eng.Volumes.Sync, Auth: auth.forTask, Logger: log.With("component", "engine")})
	if err := member.shareImages(exchange, images); err != nil {
		return err
	}
	imageWork, err := nodeimages.New(nodeimages.Config{Puller: eng.Puller, Store: images, Containers: eng.API(), Emit: eng.Bus.ClusterEvent, Announce: exchange.SetName,
		Cluster: own.cluster, Outside: own.isOutside, MountPoint: files.IsMountPoint, Logger: log.With("component", "images")})
	if err != nil {
		return err
	}
	own.backend = imageWork
	asked := share.Login{Images: imageWork, Credential: auth.get}
	handler := dockerapi.New(dockerapi.Config{
		Containers: eng.API(), Images: share.WorkerPull{Images: exchange.Named(asked), Host: own.host, Managers: own.managers}, ImageMaker: imageWork, Networks: eng.Networks, Volumes: eng.Volumes, Archives: eng.Archives, Limits: eng.API(), System: eng.API(), Logger: log.With("component", "api"), Version: version,
		Registries:   registries{images, eng.Bus.ClusterEvent},
		Builder:      builder,
		NodeRegistry: own, VolumeBackups: eng.Volumes, VolumeMover: member,
		Warnings: func() []string { return append(damagedStores(imagesDir), monitor.warnings()...) },
		Swarm:    exchange.Verifying(member, origin{asked, images}), ClusterImages: share.FleetLogin{ClusterImages: exchange.Fleet(asked, member), Credential: auth.get},
	})
	member.gateway = newGateway(member, handler, exchange.Verifying(member, origin{asked, images}))
	if err := offerDockerSocket(cfg); err != nil {
		log.Warn("cannot offer the socket under Docker's path", "err", err)
	}
	return serve(ctx, cfg, log, sup, network, eng, member, cleaned(cfg, own, builder, log, apiServer{member, monitor}.serve))
}

// serve runs all parts. The data plane starts first; the API opens once engine and membership are as they were before the restart.
func serve(ctx context.Context, cfg Config, log *slog.Logger, sup runtime.Supervisor, network *overlay.Driver, eng *engine.Engine, member *membership, api func(context.Context, net.Listener) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return ended("network", network.Run(ctx)) })
	g.Go(func() error { return ended("engine", eng.Run(ctx)) })
	g.Go(func() error { member.logs.Run(ctx); return nil })
	g.Go(func() error { return ended("registry", member.registry.server.Run(ctx)) })
	g.Go(func() error {
		select {
		case <-eng.Ready():
		case <-ctx.Done():
			return nil
		}
		if err := member.resume(ctx); err != nil {
			return err
		}
		l, err := dockerapi.ListenKept(ctx, sup, cfg.Socket, cfg.SocketGroup)
		if err != nil {
			return err
		}
		log.Info("ready", "socket", cfg.Socket, "hostname", cfg.Hostname)
		return ended("api", api(ctx, l))
	})
	g.Go(func() error {
		<-ctx.Done()
		member.proxy.Close() // first: while its last requests end, the node keeps its lease
		member.stop()
		return nil
	})
	err := g.Wait()
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// ended turns the end of a part into a reason; being told to end is none.
func ended(part string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return nil
	}
	return fmt.Errorf("%s: %w", part, err)
}

func makeDirs(cfg Config) error {
	// The socket is in the run directory by default, and its group must get there. All else in it has rights of its own.
	for d, mode := range map[string]os.FileMode{cfg.StateDir: 0o700, cfg.RunDir: 0o711} {
		err := os.MkdirAll(d, mode)
		if err == nil && d == cfg.RunDir {
			err = os.Chmod(d, mode) // that of an older version was closed
		}
		if err != nil {
			return fmt.Errorf("make directory: %w", err)
		}
	}
	return nil
}

// lock keeps a second daemon off the same state.
func lock(path string) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("another daemon uses %s: stop it, or name another --state-dir", filepath.Dir(path))
	}
	return func() { f.Close() }, nil
}

// supervisorWait bounds how long the supervisor may take to answer.
const supervisorWait = 10 * time.Second

func ensureSupervisor(ctx context.Context, cfg Config, host *mountns.Host, log *slog.Logger) (runtime.Supervisor, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, supervisorWait)
	defer cancel()
	sup, err := supervisor.Ensure(ctx, exe, supervisor.Config{
		StateDir: filepath.Join(cfg.StateDir, "supervisor"), SocketPath: filepath.Join(cfg.RunDir, "supervisor.sock"), Cgroup: cfg.CgroupParent, Logger: log.With("component", "supervisor"),
		AdoptOrphans: true, Host: host,
	})
	if err != nil {
		return nil, fmt.Errorf("supervisor: %w", err)
	}
	return sup, nil
}

func mirrors(list []string) map[string][]string {
	if len(list) == 0 {
		return nil
	}
	return map[string][]string{"docker.io": list}
}
