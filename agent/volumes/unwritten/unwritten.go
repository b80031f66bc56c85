// Package unwritten knows which directories have only what the node has copied there, from an image or a project. Another node can make the
// same again, so no task has to wait for them.
//
// A directory is unwritten for as long as it has a baseline: a stored fingerprint of its names and contents. A write, an error or any doubt
// deletes the baseline, which works on a full disk too. inotify tells of writes at once. Comparisons with the baseline find those that it
// misses: while the daemon was away, or through a memory mapping. Owners, modes and times are no data, since entrypoints set them at each start.
package unwritten

import (
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"
)

var errWritten = errors.New("its files have changed")

// A directory is compared after minCompareGap, plus gapPerEntry for each of its files. So a large one costs an idle node no more than a small one.
const (
	minCompareGap = 10 * time.Second
	gapPerEntry   = 10 * time.Millisecond
)

// Tracker follows the unwritten directories of a node. Its methods are safe for concurrent use.
type Tracker struct {
	stateDir string
	written  func()
	log      *slog.Logger

	mu         sync.Mutex // never held over a scan
	trees      map[string]*tree
	inotify    *os.File // nil until there is something to watch
	inotifyFD  int
	watches    map[int32]watch
	maxWatches int
	closed     bool
}

// tree is a directory that is unwritten, or expected to be.
type tree struct {
	dir  string
	busy sync.Mutex // held over a comparison or a copy, and taken before Tracker.mu

	// Tracker.mu guards the rest. The baseline changes only under both locks.
	baseline baseline // zero while the directory is only expected
	compared bool     // since the daemon started
	copying  bool
	queued   bool // a comparison waits for its turn
	timer    *time.Timer
}

// Open reads the baselines in a directory, which need not exist. The tracker calls written, which must not block, at each first write.
func Open(stateDir string, written func(), log *slog.Logger) *Tracker {
	t := &Tracker{stateDir: stateDir, written: written, log: log, trees: map[string]*tree{}, watches: map[int32]watch{}, maxWatches: watchBudget()}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range t.loadBaselines() {
		tr := &tree{dir: b.Dir, baseline: b}
		t.trees[b.Dir] = tr
		t.scheduleComparison(tr, minCompareGap) // If it is gone, nobody will ask for it.
	}
	return t
}

// Close stops watching, and leaves the baselines to the next daemon.
func (t *Tracker) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	if t.inotify != nil {
		t.inotify.Close()
	}
}

// Expect says that a directory is about to be made or used for the first time. It is unwritten if Has first finds it empty.
func (t *Tracker) Expect(dir string) {
	if former, _ := t.find(dir); former != nil {
		t.dropIfReplaced(former)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.trees[dir] == nil {
		t.trees[dir] = &tree{dir: dir}
	}
}

// Has reports whether an existing directory is unwritten. Only a daemon's first call for it reads its files.
func (t *Tracker) Has(dir string) bool {
	tr, compared := t.find(dir)
	if tr == nil {
		return false
	}
	if compared {
		t.dropIfReplaced(tr)
	} else {
		t.check(tr)
	}
	current, _ := t.find(dir)
	return current == tr
}

// Recheck has a directory compared with its baseline. It does not wait for that.
func (t *Tracker) Recheck(dir string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if tr := t.trees[dir]; tr != nil && tr.compared {
		t.compareSoon(tr)
	}
}

// MarkWritten makes a directory count as written.
func (t *Tracker) MarkWritten(dir string) {
	if tr, _ := t.find(dir); tr != nil {
		t.dropOnError(tr, errors.New("another node could not make the same"))
	}
}

func (t *Tracker) find(dir string) (tr *tree, compared bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	tr = t.trees[dir]
	return tr, tr != nil && tr.compared
}

// isTracked needs t.mu.
func (t *Tracker) isTracked(tr *tree) bool { return !t.closed && t.trees[tr.dir] == tr }

// dropIfReplaced notices a switch, a move or a mount. None of them need touch the directory that is watched.
func (t *Tracker) dropIfReplaced(tr *tree) {
	settledRoot := func() string {
		t.mu.Lock()
		defer t.mu.Unlock()
		if tr.copying {
			return ""
		}
		return tr.baseline.Root
	}
	// The root is asked for twice, because a copy from an image may replace it in between.
	if root := settledRoot(); root != "" && identityOf(tr.dir) != root && settledRoot() == root {
		t.dropOnError(tr, errReplaced)
	}
}

func (t *Tracker) check(tr *tree) {
	tr.busy.Lock()
	defer tr.busy.Unlock()
	t.mu.Lock()
	tr.queued = false
	t.mu.Unlock()
	t.dropOnError(tr, t.compare(tr))
}

// compareSoon needs t.mu.
func (t *Tracker) compareSoon(tr *tree) {
	if !tr.queued {
		tr.queued = true
		go t.check(tr)
	}
}

// scheduleComparison needs t.mu.
func (t *Tracker) scheduleComparison(tr *tree, after time.Duration) {
	if tr.timer != nil {
		tr.timer.Stop()
	}
	tr.timer = time.AfterFunc(after, func() { t.check(tr) })
}

func (t *Tracker) dropOnError(tr *tree, err error) {
	if err == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drop(tr, err)
}

// drop makes a tree written for good. t.mu is held.
func (t *Tracker) drop(tr *tree, why error) {
	if !t.isTracked(tr) {
		return
	}
	delete(t.trees, tr.dir)
	t.unwatch(tr)
	if tr.baseline.Root == "" {
		return // It has never counted as unwritten.
	}
	t.log.Info("volume counts as written from now on", "path", tr.dir, "reason", why)
	if err := t.deleteBaseline(tr.dir); err != nil {
		t.log.Warn("delete the baseline of a volume", "path", tr.dir, "err", err)
	}
	t.written()
}
