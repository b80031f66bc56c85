package member

import (
	"fmt"
	"log/slog"
	"time"

	"skein/manager/consensus/keyring"
	"skein/manager/consensus/recovery"
)

// seeManual stands where a worker is told to leave and join again.
const seeManual = "see \"A manager that cannot take part\" in docs/operate/recovery.md"

// files treats a manager's files as what may be the only copy of its cluster: they are put aside rather than deleted, and they renew
// the manager's certificate when nobody else can.
type files struct {
	dir  string
	keys *keyring.Keyring // of a manager's data; nil on others
	log  *slog.Logger
}

// advice is what helps a node whose files cannot be restored.
func (d files) advice() string {
	if recovery.HasLog(d.dir) {
		return seeManual
	}
	return "leave with \"docker swarm leave --force\" and join again"
}

// readState reads the log, which no manager may have open.
func (d files) readState() (*recovery.State, error) {
	if d.keys == nil {
		return recovery.Read(d.dir, nil, d.log)
	}
	return recovery.Read(d.dir, d.keys, d.log)
}

// putLogAside is for a node that starts as a worker. A manager that was demoted has dropped its log, so one that is still here may hold what
// no other has.
func (d files) putLogAside() error {
	aside, err := recovery.PutLogAside(d.dir, time.Now())
	if err != nil {
		return fmt.Errorf("put the raft log of a former manager aside: %w", err)
	}
	if aside != "" {
		d.log.Warn("this node is a manager no more: its log is put aside", "path", aside)
	}
	return nil
}

// putAside moves the whole directory away if it has a log.
func (d files) putAside() error {
	if !recovery.HasLog(d.dir) {
		return nil
	}
	aside, err := recovery.PutAside(d.dir, time.Now())
	if err != nil {
		return fmt.Errorf("put the raft log aside: %w", err)
	}
	d.log.Warn("this node's state of its cluster is put aside; it holds the cluster's keys", "path", aside)
	return nil
}

// dropLogs is for a manager that its group has let go. What it fails to remove is put aside by the next step.
func (d files) dropLogs() {
	err := recovery.Forget(d.dir)
	if err != nil {
		d.log.Error("remove the raft log of a former manager", "err", err)
	}
}
