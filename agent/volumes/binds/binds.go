// Package binds remembers the paths of this node that tasks write to, each with an identity as a volume has. It writes nothing into them and
// deletes none: they are the user's.
package binds

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"skein/agent/statefile"
)

// State is what is at a path.
type State int

// The states.
const (
	Absent State = iota
	Empty
	Filled
	NoData // a socket, a device, or a file system that other nodes may have too
)

// Bind is a path as it is now.
type Bind struct {
	record
	State State
	// Unmounted says that it is Absent because its disk or share is not mounted. It must be neither used nor created.
	Unmounted bool
}

type record struct {
	ID         string
	Generation uint64
	// OwnDisk: it was last seen on another file system than the root's. An empty directory on the root's is then the place where that is mounted.
	OwnDisk bool `json:",omitempty"`
	// Unpacked: a restore or a move has made the directory, so it is nobody's checkout.
	Unpacked bool `json:",omitempty"`
	// Boot is the run of the machine in which a path below /tmp was last seen. It is empty if the path vanished within that run.
	Boot string `json:",omitempty"`
}

const format = 1

type file struct {
	Format int
	Binds  map[string]record
	// Shares are the paths that were last seen on a share. They have no identity, which older versions expect of all Binds.
	Shares map[string]bool `json:",omitempty"`
}

// Table is the binds of one node. Its methods are safe for concurrent use.
type Table struct {
	file    string
	boot    string
	log     *slog.Logger
	inspect func(path string) (sight, error)

	mu      sync.Mutex
	paths   map[string]record
	shares  map[string]bool
	unsaved bool                     // the file lacks a change of medium
	hung    map[string]chan struct{} // looks that have timed out; each is closed when its system call returns
}

// Open reads the table. Without its file the cluster misses the binds that it knows here, and asks a person.
func Open(path string, log *slog.Logger) *Table {
	var f file
	_, err := statefile.Read(path, func(b []byte) error {
		f = file{}
		return statefile.Decode(b, format, &f)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("read the list of binds", "path", path, "err", err)
	}
	t := &Table{file: path, boot: currentBoot(), log: log, inspect: inspect, paths: map[string]record{}, shares: map[string]bool{}, hung: map[string]chan struct{}{}}
	maps.Copy(t.shares, f.Shares)
	maps.Copy(t.paths, f.Binds)
	return t
}

// Paths lists the binds that have an identity.
func (t *Table) Paths() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.paths))
}

// Look returns what is at a path, and notes which kind of file system that is on. Data that is seen for the first time gets an identity.
func (t *Table) Look(path string) (Bind, error) {
	seen, err := t.inspectInTime(path)
	if err != nil {
		return Bind{}, fmt.Errorf("bind %s: %w", path, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isUnmounted(path, seen) {
		return Bind{State: Absent, Unmounted: true}, nil
	}
	t.noteBoot(path, seen.state)
	if seen.state == Absent {
		return Bind{State: Absent}, nil
	}
	// A full disk must not take the data out of use. The next look tries again.
	if err := t.noteMedium(path, seen.medium); err != nil {
		t.log.Warn("note the file system of a bind", "path", path, "err", err)
	}
	if seen.state == NoData {
		return Bind{State: NoData}, nil
	}
	r, known := t.paths[path]
	if !known {
		r = record{ID: rand.Text(), Generation: 1, OwnDisk: seen.medium != rootDisk, Boot: t.bootToRecord(path)}
		err = t.set(path, &r)
	}
	return Bind{record: r, State: seen.state}, err
}

// Stamp gives a bind another identity.
func (t *Table) Stamp(path, id string, generation uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.paths[path]
	r.ID = id
	r.Generation = generation
	return t.set(path, &r)
}

// Replace is Stamp for a path to which another directory is about to be renamed.
func (t *Table) Replace(path, id string, generation uint64, unpacked bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.set(path, &record{ID: id, Generation: generation, OwnDisk: t.paths[path].OwnDisk, Unpacked: unpacked})
}

// IsUnpacked reports whether a restore or a move has made the directory at a path.
func (t *Table) IsUnpacked(path string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.paths[path].Unpacked
}

// Forget drops a bind from the table, and returns it.
func (t *Table) Forget(path string) (Bind, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := Bind{record: t.paths[path]}
	return b, t.set(path, nil)
}

func (t *Table) set(path string, r *record) error {
	next := maps.Clone(t.paths)
	if r == nil {
		delete(next, path)
	} else {
		next[path] = *r
	}
	if err := t.save(next); err != nil {
		return fmt.Errorf("remember bind %s: %w", path, err)
	}
	return nil
}

// save makes these the records, if they can be stored.
func (t *Table) save(paths map[string]record) error {
	b, err := json.Marshal(file{Format: format, Binds: paths, Shares: t.shares})
	if err != nil {
		return err
	}
	if err := statefile.Write(t.file, b); err != nil {
		return err
	}
	t.paths = paths
	t.unsaved = false
	return nil
}
