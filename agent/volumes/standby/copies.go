package standby

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"

	"skein/agent/statefile"
	"skein/agent/volumes"
	"skein/agent/volumes/snapshot"
	"skein/runtime/atomicfile"
)

const (
	format   = 1
	copyFile = "copy.json" // beside the files of a copy

	journalPrefix = ".journal-"
	changesFile   = "changes"
	commitFile    = "commit.json" // from when it exists, the journal is applied to its end
	linksFile     = "links"       // all changes before the first link are on the disk
)

// state says what the files of a copy are.
type state struct {
	Format int
	volumes.Volume
	// Round is the last that was applied; empty: one is under way, or has broken off.
	Round string `json:",omitempty"`
	// Time is that of the snapshot in unix nanoseconds; 0: the files are none.
	Time int64 `json:",omitempty"`
	// Count is the sender's count of that round. It is zero if either node was of an older version.
	Count roundCount `json:",omitzero"`
}

type commit struct {
	Format int
	Copies []state
}

// copies are the standby copies on a disk. Callers do one thing at a time with a name.
type copies struct {
	store   *volumes.Store
	reserve int64
}

func (c copies) dir(name string) string { return filepath.Join(c.store.Standbys(), name) }

func (c copies) trees(list []state) (dirs []string) {
	for _, s := range list {
		dirs = append(dirs, volumes.DataIn(c.dir(s.Name)))
	}
	return dirs
}

func read(path string, into any) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return statefile.Decode(b, format, into)
}

func write(path string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, b)
}

// readStates returns the states of some copies, after it has applied what a crash has left of their journals.
func (c copies) readStates(names []string) (list []state, _ error) {
	if err := c.applyLeftJournals(names); err != nil {
		return nil, err
	}
	for _, name := range names {
		var s state
		if err := read(filepath.Join(c.dir(name), copyFile), &s); errors.As(err, new(*statefile.NewerError)) {
			return nil, fmt.Errorf("the standby copy of %s: %w", name, err)
		} else if err != nil { // its files are compared with the sender's
			s = state{}
		}
		s.Name = name
		list = append(list, s)
	}
	return list, nil
}

func (c copies) writeStates(list []state) error {
	for _, s := range list {
		s.Format = format
		if err := write(filepath.Join(c.dir(s.Name), copyFile), s); err != nil {
			return err
		}
	}
	return nil
}

// markUnknown notes that copies are no snapshot, and that nobody knows their files.
func (c copies) markUnknown(list []state) error {
	list = slices.Clone(list)
	for i := range list {
		list[i].Round = ""
		list[i].Time = 0
	}
	return c.writeStates(list)
}

// journals calls f for each, with its copies if it is committed.
func (c copies) journals(f func(dir string, list []state) error) error {
	found, _ := filepath.Glob(filepath.Join(c.store.Standbys(), journalPrefix+"*")) // the pattern is well formed
	for _, dir := range found {
		var done commit
		if err := read(filepath.Join(dir, commitFile), &done); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("journal %s: %w", dir, err)
		}
		if err := f(dir, done.Copies); err != nil {
			return err
		}
	}
	return nil
}

func concerns(list []state, names []string) bool {
	return slices.ContainsFunc(list, func(s state) bool { return slices.Contains(names, s.Name) })
}

func (c copies) applyLeftJournals(names []string) error {
	return c.journals(func(dir string, list []state) error {
		if !concerns(list, names) {
			return nil
		}
		return c.apply(dir, list, true)
	})
}

// receive applies a round, after which the copies have the states of list. noteSnapshot adds what the sender says at the end, and may be
// called only once all changes are read.
func (c copies) receive(had, list []state, rough bool, changes io.Reader, noteSnapshot func(*state)) error {
	changes = io.TeeReader(changes, snapshot.RoomGuard(c.store.Standbys(), c.reserve))
	noteSnapshots := func() {
		if rough {
			return // The app was not paused for this round, so its result is no snapshot.
		}
		for i := range list {
			noteSnapshot(&list[i])
		}
	}
	hadSnapshot := slices.ContainsFunc(had, func(s state) bool { return s.Time != 0 })
	if rough || !hadSnapshot {
		// A first round has no snapshot to protect, and a rough one leaves none. So the changes go straight into the files, which are
		// marked first in case of a crash.
		if err := c.markUnknown(list); err != nil {
			return err
		}
		if err := snapshot.Apply(c.trees(list), changes, snapshot.Applying{}); err != nil {
			return err
		}
		noteSnapshots()
		return c.finish(list)
	}

	// A failover may need the snapshot at any moment, so the files stay untouched until a journal has all changes and its commit.
	dir, err := os.MkdirTemp(c.store.Standbys(), journalPrefix)
	if err != nil {
		return err
	}
	if err := c.writeJournal(dir, changes); err != nil {
		return errors.Join(err, removeJournal(dir))
	}
	noteSnapshots()
	if err := write(filepath.Join(dir, commitFile), commit{format, list}); err != nil {
		return errors.Join(err, removeJournal(dir))
	}
	return c.apply(dir, list, false)
}

// writeJournal stores the changes of a round durably.
func (c copies) writeJournal(dir string, changes io.Reader) error {
	staged, size, err := atomicfile.Stage(dir, "", changes)
	if err != nil {
		return err
	}
	// Applying the changes may take as much room again, and a committed journal cannot be given up.
	if err := snapshot.CheckRoom(dir, size, c.reserve); err != nil {
		return err
	}
	return errors.Join(atomicfile.Commit(staged, filepath.Join(dir, changesFile)), atomicfile.SyncDir(c.store.Standbys()))
}

// apply carries out a committed journal. After any other error than a copy that does not fit it, the journal stays for the next try.
func (c copies) apply(dir string, list []state, again bool) error {
	changes, err := os.Open(filepath.Join(dir, changesFile))
	if err != nil {
		return err
	}
	defer changes.Close()
	_, unlinked := os.Stat(filepath.Join(dir, linksFile))
	err = snapshot.Apply(c.trees(list), changes, snapshot.Applying{Again: again, OnlyLinks: unlinked == nil, BeforeLinks: func() error {
		if err := volumes.SyncFilesystem(dir); err != nil {
			return err
		}
		return atomicfile.Write(filepath.Join(dir, linksFile), nil)
	}})
	if errdefs.IsDataLoss(err) {
		if failed := c.markUnknown(list); failed != nil {
			return errors.Join(err, failed)
		}
		return errors.Join(err, removeJournal(dir))
	}
	if err == nil {
		err = c.finish(list)
	}
	if err != nil {
		return fmt.Errorf("apply the journal %s: %w", dir, err)
	}
	return removeJournal(dir)
}

func (c copies) finish(list []state) error {
	if err := volumes.SyncFilesystem(c.store.Standbys()); err != nil {
		return err
	}
	return c.writeStates(list)
}

// removeJournal takes the commit away first, and for good: applied after a later round, it would mix two snapshots.
func removeJournal(dir string) error {
	if err := os.Remove(filepath.Join(dir, commitFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := atomicfile.SyncDir(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// drop deletes copies. Others that a journal shares with them are no snapshot afterwards.
func (c copies) drop(names []string) error {
	err := c.journals(func(dir string, list []state) error {
		if !concerns(list, names) {
			return nil
		}
		for _, s := range list {
			if err := os.Remove(filepath.Join(c.dir(s.Name), copyFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return errors.Join(volumes.SyncFilesystem(dir), removeJournal(dir))
	})
	for _, name := range names {
		if err == nil {
			err = c.store.RemoveStandby(name)
		}
	}
	return err
}
