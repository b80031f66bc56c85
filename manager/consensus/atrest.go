package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"skein/manager/store"
)

// AtRest is a manager's log while no Node has it open.
type AtRest struct {
	Dir    string // as Config.Dir
	Cipher Cipher // as Config.Cipher
	Logger *slog.Logger
}

// Extent says how far a log goes.
type Extent struct {
	Last      uint64    // the newest entry
	Committed uint64    // up to here a majority of the managers is known to have the log
	Newest    time.Time // when the newest change was made; zero: not known
	Term      uint64
	// Damage is why what follows the newest entry cannot be read; nil: nothing is missing.
	Damage error
}

// Load fills an empty store with the newest good snapshot and all entries after it that can be read. Nothing on the disk changes. Entries of
// which this manager never heard whether they were committed are taken, too: those that were must not be lost.
func (a AtRest) Load(st *store.Store) (Extent, error) {
	logger := newLogger(a.logger())
	files, err := raft.NewFileSnapshotStoreWithLogger(a.Dir, 2, logger)
	if err != nil {
		return Extent{}, fmt.Errorf("open raft snapshots in %s: %w", a.Dir, err)
	}
	e, err := restoreNewest(&snapshots{files: files, cipher: a.Cipher}, st)
	if err != nil {
		return e, err
	}
	err = CheckLog(a.Dir)
	if err == nil {
		err = a.replay(st, &e)
	}
	if level, ok := errors.AsType[*store.LevelError](err); ok {
		return e, level
	}
	if err != nil {
		e.Damage = errors.Join(e.Damage, err, a.replayDamaged(st, &e))
	}
	e.Newest = st.Time()
	if e.Last == 0 {
		return e, errors.Join(fmt.Errorf("the raft log in %s holds nothing that can be read", a.Dir), e.Damage)
	}
	return e, nil
}

func (a AtRest) logger() *slog.Logger {
	if a.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return a.Logger.With("component", "consensus")
}

// restoreNewest restores the newest snapshot that is whole.
func restoreNewest(snaps *snapshots, st *store.Store) (e Extent, err error) {
	list, err := snaps.List()
	if err != nil {
		return e, fmt.Errorf("list raft snapshots: %w", err)
	}
	for _, s := range list {
		_, r, err := snaps.Open(s.ID)
		if err == nil {
			err = errors.Join(st.Restore(r), r.Close())
		}
		if level, ok := errors.AsType[*store.LevelError](err); ok {
			return e, level
		}
		if err == nil {
			e.Last, e.Committed, e.Term = s.Index, s.Index, s.Term
			return e, nil
		}
		e.Damage = errors.Join(e.Damage, fmt.Errorf("raft snapshot %s is damaged: %w", s.ID, err))
	}
	return e, nil
}

// replay applies the entries behind what e says, up to the first that is missing or damaged.
func (a AtRest) replay(st *store.Store, e *Extent) error {
	path := filepath.Join(a.Dir, "raft.db")
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	logs, err := openLogStore(path, newProgress(), &reserve{}, a.Cipher, func(int, error) {})
	if err != nil {
		return err
	}
	defer logs.Close()
	last, err := logs.LastIndex()
	if err != nil {
		return fmt.Errorf("read raft log %s: %w", path, err)
	}
	if term, err := logs.GetUint64([]byte("CurrentTerm")); err == nil {
		e.Term = max(e.Term, term)
	}
	for i := e.Last + 1; i <= last; i++ {
		var l raft.Log
		if err := logs.GetLog(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			return fmt.Errorf("raft log %s: entry %d is missing, the last is %d", path, i, last)
		} else if err != nil {
			return err
		}
		if err := e.apply(st, &l); err != nil {
			return err
		}
	}
	return nil
}

// replayDamaged goes on with what can be found in a damaged file, up to the first entry that is lost.
func (a AtRest) replayDamaged(st *store.Store, e *Extent) error {
	logs := &logStore{path: filepath.Join(a.Dir, "raft.db"), cipher: a.Cipher}
	found, err := logs.salvage(e.Last)
	if err != nil {
		return err
	}
	for l := found[e.Last+1]; l != nil && l.Term >= e.Term; l = found[e.Last+1] { // one of a lower term was replaced
		if err := e.apply(st, l); err != nil {
			return err
		}
		delete(found, l.Index)
	}
	if len(found) > 0 {
		return fmt.Errorf("raft log %s: entry %d is lost, and with it those behind it", logs.path, e.Last+1)
	}
	return nil
}

// apply takes the next entry.
func (e *Extent) apply(st *store.Store, l *raft.Log) error {
	if l.Type == raft.LogCommand {
		var level *store.LevelError
		if res := st.Apply(l.Index, l.Data); len(res) == 1 && errors.As(res[0], &level) {
			return level
		}
	}
	e.Last, e.Term = l.Index, max(e.Term, l.Term)
	return nil
}

// Found makes the log of a group of one, in a directory that does not exist yet: its only content is the store, as of entry index. The
// group begins in a term above the given one.
func (a AtRest) Found(st *store.Store, index, term uint64, nodeID, advertise string) (err error) {
	doing := "make a raft log in " + a.Dir
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", doing, err)
		}
	}()
	if err := os.Mkdir(a.Dir, 0o700); err != nil {
		return err
	}
	logs, err := openLogStore(filepath.Join(a.Dir, "raft.db"), newProgress(), &reserve{}, a.Cipher, func(int, error) {})
	if err != nil {
		return err
	}
	err = logs.SetUint64([]byte("CurrentTerm"), term)
	if err = errors.Join(err, logs.Close()); err != nil {
		return err
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(a.Dir, 2, newLogger(a.logger()))
	if err != nil {
		return err
	}
	group := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(nodeID), Address: raft.ServerAddress(advertise)}}}
	_, trans := raft.NewInmemTransport(raft.ServerAddress(advertise)) // it encodes peers for old formats of snapshots
	sink, err := (&snapshots{files: files, cipher: a.Cipher}).Create(raft.SnapshotVersionMax, index, term, group, 1, trans)
	if err != nil {
		return err
	}
	if err := st.Snapshot()(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Exchange puts the log in another directory in the place of this one, which gets that one's name. On most file systems it is one step.
func (a AtRest) Exchange(with string) error {
	err := unix.Renameat2(unix.AT_FDCWD, a.Dir, unix.AT_FDCWD, with, unix.RENAME_EXCHANGE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) {
		aside := with + ".aside"
		if err = os.Rename(with, aside); err == nil {
			if err = os.Rename(a.Dir, with); err == nil {
				err = os.Rename(aside, a.Dir)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("exchange raft log %s: %w", a.Dir, err)
	}
	d, err := os.Open(filepath.Dir(a.Dir))
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Extent says how far this manager's log goes, and up to where it knows that it was committed.
func (n *Node) Extent() Extent {
	e := Extent{Last: n.raft.LastIndex(), Committed: max(n.raft.CommitIndex(), n.raft.AppliedIndex()), Term: n.raft.CurrentTerm(), Newest: n.cfg.Store.Time()}
	var l raft.Log
	if n.logs.BoltStore.GetLog(e.Last, &l) == nil && l.AppendedAt.After(e.Newest) {
		e.Newest = l.AppendedAt
	}
	return e
}
