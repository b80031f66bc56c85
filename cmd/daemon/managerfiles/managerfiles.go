// Package managerfiles treats a manager's files as what may be the only copy of its cluster: they are put aside rather than deleted, and
// they renew the manager's certificate when nobody else can. Who uses it: cmd/daemon.
package managerfiles

import (
	"fmt"
	"log/slog"
	"time"

	"skein/manager/keyring"
	"skein/manager/recovery"
)

// SeeManual stands where a worker is told to leave and join again.
const SeeManual = "see \"A manager that cannot take part\" in docs/operations.md"

// Dir is a node's directory for its cluster.
type Dir struct {
	Path string
	Keys *keyring.Keyring // of a manager's data; nil on others
	Log  *slog.Logger
}

// Advice is what helps a node whose files cannot be restored.
func (d Dir) Advice() string {
	if recovery.HasLog(d.Path) {
		return SeeManual
	}
	return "leave with \"docker swarm leave --force\" and join again"
}

// ReadState reads the log, which no manager may have open.
func (d Dir) ReadState() (*recovery.State, error) {
	if d.Keys == nil {
		return recovery.Read(d.Path, nil, d.Log)
	}
	return recovery.Read(d.Path, d.Keys, d.Log)
}

// PutLogAside is for a node that starts as a worker. A manager that was demoted has dropped its log, so one that is still here may hold what
// no other has.
func (d Dir) PutLogAside() error {
	aside, err := recovery.PutLogAside(d.Path, time.Now())
	if err != nil {
		return fmt.Errorf("put the raft log of a former manager aside: %w", err)
	}
	if aside != "" {
		d.Log.Warn("this node is a manager no more: its log is put aside", "path", aside)
	}
	return nil
}

// PutAside moves the whole directory away if it has a log.
func (d Dir) PutAside() error {
	if !recovery.HasLog(d.Path) {
		return nil
	}
	aside, err := recovery.PutAside(d.Path, time.Now())
	if err != nil {
		return fmt.Errorf("put the raft log aside: %w", err)
	}
	d.Log.Warn("this node's state of its cluster is put aside; it holds the cluster's keys", "path", aside)
	return nil
}

// DropLogs is for a manager that its group has let go. What it fails to remove is put aside by the next step.
func (d Dir) DropLogs() {
	err := recovery.Forget(d.Path)
	if err != nil {
		d.Log.Error("remove the raft log of a former manager", "err", err)
	}
}
