package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/statecopy"
	"skein/agent/images/share"
	"skein/agent/telemetry"
	"skein/cmd/daemon/member"
	"skein/manager/api/backup/destination"
	"skein/runtime"
	"skein/runtime/mountns"
	"skein/runtime/protect"
	"skein/runtime/supervisor"
)

// Run runs the daemon until ctx is done. Containers, their network and the supervisor live on, unless the machine shuts down.
func Run(ctx context.Context, cfg Config, version string) error {
	log := cfg.logger()
	quietLibraries(log)
	slog.SetDefault(log)
	defer telemetry.StartTracing(ctx, cfg.Hostname, version, log)()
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
	if err := statecopy.Check(cfg.StateDir, cfg.CgroupParent); err != nil {
		return err
	}
	defer destination.AwaitRestic(cfg.resticDir())
	// Not dumpable: nothing of this node may read keys from our memory through /proc.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("become non-dumpable: %w", err)
	}
	if err := errors.Join(protect.Memory(), protect.Processor(cfg.CgroupParent)); err != nil {
		log.Info("this host does not allow every protection of the daemon from greedy containers", "err", err)
	}
	if err := exemptFromNeedrestart(); err != nil {
		log.Warn("needrestart, if installed, may restart the daemon after each run of apt: add skein.service to its override_rc", "err", err)
	}
	destination.OnResticStart(func(restic *os.Process) {
		if err := protect.Yield(cfg.CgroupParent, restic); err != nil {
			log.Info("this host does not let restic yield to the containers in every way", "err", err)
		}
	})
	sup, err := ensureSupervisor(ctx, cfg, host, log)
	if err != nil {
		return err
	}
	defer sup.Close()
	cluster := member.NewCluster(cfg.clusterDir())
	d := &daemon{cfg: cfg, version: version, log: log, supervisor: sup, cluster: cluster, share: share.New(cluster, log)}
	if err := d.run(ctx); err != nil || !d.shutsDown {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	return errors.Join(stopContainers(ctx, cfg, sup), sup.Shutdown(ctx, true))
}

// serve runs all parts. The data plane starts first; the API opens once engine and membership are as they were before the restart.
func (d *daemon) serve(told context.Context) error {
	ctx, end := context.WithCancel(context.WithoutCancel(told))
	defer end()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer end()
		select {
		case <-ctx.Done():
		case <-told.Done():
			if d.shutsDown = machineStops(); d.shutsDown {
				d.retire(ctx)
			}
		}
		return nil
	})
	g.Go(func() error { return ended("network", d.network.Driver.Run(ctx)) })
	g.Go(func() error { return ended("engine", d.engine.Run(ctx)) })
	g.Go(func() error { d.logs.Run(ctx); return nil })
	g.Go(func() error { d.conditions.Run(ctx); return nil })
	g.Go(func() error { return ended("registry", d.registry.Run(ctx)) })
	g.Go(func() error {
		select {
		case <-d.engine.Ready():
		case <-ctx.Done():
			return nil
		}
		if err := d.backups.RemoveLeftovers(ctx); err != nil {
			d.log.Warn("remove what the verification of a backup has left", "err", err)
		}
		d.member.Resume()
		l, err := dockerapi.ListenKept(ctx, d.supervisor, d.cfg.Socket, d.cfg.SocketGroup)
		if err != nil {
			return err
		}
		for _, warning := range d.fileSystemWarnings() {
			d.log.Warn(strings.TrimPrefix(warning, "WARNING: "))
		}
		d.log.Info("ready", "socket", d.cfg.Socket, "hostname", d.cfg.Hostname)
		notify("READY=1")
		if d.cfg.ImageCleanup != 0 {
			g.Go(func() error { return ended("images", d.keeper.Cleanup.Run(ctx)) })
		}
		g.Go(func() error { return ended("images", d.keeper.Run(ctx)) })
		return ended("api", d.serveAPI(ctx, l))
	})
	g.Go(func() error {
		<-ctx.Done()
		d.proxy.Close() // first: while its last requests end, the node keeps its lease
		d.member.Close()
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
		StateDir: filepath.Join(cfg.StateDir, "supervisor"), SocketPath: cfg.supervisorSocket(), Cgroup: cfg.CgroupParent, Logger: log.With("component", "supervisor"),
		AdoptOrphans: true, Host: host,
	})
	if err != nil {
		return nil, fmt.Errorf("supervisor: %w", err)
	}
	return sup, nil
}
