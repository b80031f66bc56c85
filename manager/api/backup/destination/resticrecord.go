package destination

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A node records each run of restic that takes a lock, so that it can later prove that the run has ended. The run gets a host name of its
// own, with which restic signs its lock. The record is an empty file of that name, on which restic holds a file lock while it lives.

const (
	recordsDir = "runs"
	// recordLifetime is far longer than any run and the expiry of its lock.
	recordLifetime = 7 * 24 * time.Hour
	maxHostname    = 64
)

// runState is what this node knows of the restic that has taken a lock.
type runState int

const (
	runUnknown runState = iota // it was not started by this node, or is not recorded
	runAlive
	runEnded
)

// runName ends with the machine's name, for people, and because resolvers take their default domain from there.
func runName(id, hostname string) string {
	name := "skein-" + id + "-" + hostname
	return name[:min(len(name), maxHostname)]
}

// runRecorded runs a restic that takes a lock. Without a record it runs all the same, as on a full disk: a lock that it leaves then has to expire.
func (r *Restic) runRecorded(cmd *exec.Cmd) error {
	m := thisMachine()
	if r.Dir == "" || !m.canDisguise {
		return runTied(cmd, disguise{})
	}
	removeOldRecords(r.Dir)
	name := runName(strings.ToLower(rand.Text()[:12]), m.hostname)
	d := disguise{hostname: name}
	record, err := createRecord(r.Dir, name)
	if err != nil {
		return runTied(cmd, d)
	}
	defer record.Close()
	cmd.ExtraFiles = []*os.File{record}
	if err := runTied(cmd, d); err != nil {
		return err // the record stays, because the lock may have stayed
	}
	_ = os.Remove(record.Name())
	return nil
}

func createRecord(dir, name string) (*os.File, error) {
	dir = filepath.Join(dir, recordsDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	record, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	// The record is needed most after a power cut.
	if err := errors.Join(tryLockFile(record, exclusiveLock), record.Sync()); err != nil {
		record.Close()
		return nil, fmt.Errorf("record a run of restic: %w", err)
	}
	return record, nil
}

// stateOfRun takes the host name in a lock, which anybody with the repository's password may have written.
func (r *Restic) stateOfRun(name string) runState {
	if r.Dir == "" || !slices.Contains(recordedRuns(r.Dir), name) {
		return runUnknown
	}
	return recordState(r.Dir, name)
}

func recordedRuns(dir string) []string {
	entries, _ := os.ReadDir(filepath.Join(dir, recordsDir))
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func recordState(dir, name string) runState {
	record, err := os.Open(filepath.Join(dir, recordsDir, name))
	if err != nil {
		return runUnknown
	}
	defer record.Close()
	if tryLockFile(record, sharedLock) != nil {
		return runAlive
	}
	return runEnded
}

func removeOldRecords(dir string) {
	for _, name := range recordedRuns(dir) {
		path := filepath.Join(dir, recordsDir, name)
		info, err := os.Stat(path)
		if err == nil && time.Since(info.ModTime()) > recordLifetime && recordState(dir, name) == runEnded {
			_ = os.Remove(path)
		}
	}
}

// AwaitRestic gives the interrupted runs of a node's Restic.Dir time to remove their locks. A daemon calls it last, because restic is killed
// when the daemon exits, and the next leader could not tell that lock from a live one.
func AwaitRestic(dir string) {
	alive := func(name string) bool { return recordState(dir, name) == runAlive }
	deadline := time.Now().Add(interruptGrace)
	for slices.ContainsFunc(recordedRuns(dir), alive) && time.Now().Before(deadline) {
		time.Sleep(50 * time.Millisecond)
	}
}
