package daemon

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/coreos/go-systemd/v22/util"

	"skein/agent/engine"
	"skein/agent/volumes"
	"skein/runtime"
	"skein/runtime/mountns"
)

// shutdownWait bounds the containers' end. systemd cuts a shutdown short after half an hour.
const shutdownWait = 20 * time.Minute

// notify tells systemd of the daemon's state, if it listens.
func notify(state string) { _, _ = systemd.SdNotify(false, state) }

// machineStops tells a shutdown from a stop of the daemon alone: the signal is the same.
func machineStops() bool {
	if !util.IsRunningSystemd() {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // it fails for all states but one
	return strings.TrimSpace(string(state)) == "stopping"
}

// retire takes the node out of rotation and stops its tasks. The daemon still runs, so the node keeps its leases while a database ends.
func (d *daemon) retire(ctx context.Context) {
	d.log.Info("the machine shuts down: stopping its containers")
	notify(fmt.Sprint("EXTEND_TIMEOUT_USEC=", shutdownWait.Microseconds()))
	ctx, cancel := context.WithTimeout(ctx, shutdownWait)
	defer cancel()
	d.monitor.serving.Store(false)
	d.proxy.Retire(ctx)
	d.member.Retire(ctx)
	if cluster, isMember := d.member.Standbys(); isMember {
		if err := d.standbys.Flush(ctx, cluster); err != nil {
			d.log.Warn("the last writes were not sent to the standby copies of this node's volumes, if there are any", "err", err)
		}
	}
}

// stopContainers ends what a daemon has left running, and lets go of the volumes' file systems.
func stopContainers(ctx context.Context, c Config, sup runtime.Supervisor) error {
	if err := engine.StopAll(ctx, sup, filepath.Join(c.StateDir, "engine")); err != nil {
		return err
	}
	return errors.Join(volumes.UnmountAll(filepath.Join(c.StateDir, "engine", "volumes")), mountns.Unmount(filepath.Join(c.RunDir, csiDir)))
}
