package daemon

import (
	"fmt"
	"path/filepath"

	"skein/agent/conditions"
	"skein/manager/api"
	"skein/runtime/supervisor"
)

func (c Config) supervisorSocket() string { return filepath.Join(c.RunDir, "supervisor.sock") }

// supervisorCheck reports a supervisor that does not answer, and gets it going again where that is safe.
func (d *daemon) supervisorCheck() conditions.Check {
	anotherCanStart := func() bool {
		return !d.conditions.Current().Has(
			api.NodeCondition_DISK_FULL, api.NodeCondition_DISK_STALLED, api.NodeCondition_DISK_FAILED, api.NodeCondition_MEMORY_LOW)
	}
	watchdog := supervisor.NewWatchdog(d.cfg.supervisorSocket(), anotherCanStart, d.log.With("component", "supervisor"))
	return conditions.Supervisor(watchdog.Ping)
}

// supervisorWarnings reports a supervisor that an upgrade has left behind. Otherwise it could fall back by many releases unnoticed.
func (d *daemon) supervisorWarnings() []string {
	err := supervisor.UpgradeError(d.supervisor)
	if err == nil {
		return nil
	}

	return []string{fmt.Sprintf("WARNING: this node's supervisor still runs another version than its daemon: %v: "+
		"restart the daemon to try again, or drain the node and reboot it", err)}
}
