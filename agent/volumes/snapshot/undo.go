package snapshot

import (
	"io"
	"os"
	"slices"
	"sync"
)

const (
	// maxUndoBytes bounds the memory of a checkpoint. It is enough for about 80,000 changed files, or 100 GiB of changed blocks.
	maxUndoBytes = 32 << 20
	// undoRecordBytes is about what one record takes beside its hashes.
	undoRecordBytes = 200
)

// Checkpoint makes the sender remember what it knows now, until Send succeeds.
func (s *Sender) Checkpoint() {
	s.setUndo(&undoLog{entries: map[*known]known{}, names: map[childName]*known{}, sumsUsed: s.sums.used})
}

// Rewind takes the sender back to its checkpoint, for a copy that has applied nothing of a failed Send. It reports whether it could: not
// without a checkpoint, and not if too much has changed since.
func (s *Sender) Rewind() bool {
	log := s.undo
	s.setUndo(nil)
	if log == nil || log.bytes > maxUndoBytes {
		return false
	}
	for k, was := range log.entries {
		*k = was
	}
	for at, was := range log.names {
		at.dir.setChild(at.name, was)
	}
	for _, was := range slices.Backward(log.sums) {
		if _, err := s.sums.WriteAt(was.data, was.at); err != nil {
			return false
		}
	}
	s.sums.used = log.sumsUsed
	return true
}

func (w *walker) setUndo(log *undoLog) {
	w.undo = log
	w.sums.undo = log
}

// undoLog has what a walker knew at a checkpoint, for everything that it has changed since. A nil log saves nothing.
type undoLog struct {
	sumsUsed int64

	mu      sync.Mutex // several workers write the hashes of a file
	bytes   int
	entries map[*known]known
	names   map[childName]*known // nil: the name was free
	sums    []savedSums
}

type childName struct {
	dir  *known
	name string
}

type savedSums struct {
	at   int64
	data []byte
}

// hasRoom counts a record. Once the log is too large it is useless, and its memory is freed. The caller holds mu.
func (l *undoLog) hasRoom(dataBytes int) bool {
	l.bytes += undoRecordBytes + dataBytes
	if l.bytes <= maxUndoBytes {
		return true
	}
	l.entries, l.names, l.sums = nil, nil, nil
	return false
}

// saveEntry is called before the fields of an entry change.
func (l *undoLog) saveEntry(k *known) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, saved := l.entries[k]; !saved && l.hasRoom(0) {
		l.entries[k] = *k
	}
}

// saveName is called before a name is given or freed.
func (l *undoLog) saveName(dir *known, name string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at := childName{dir, name}
	if _, saved := l.names[at]; !saved && l.hasRoom(len(name)) {
		l.names[at] = dir.children[name]
	}
}

// saveSums is called before a part of the table of hashes is overwritten.
func (l *undoLog) saveSums(table *os.File, at int64, length int) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasRoom(length) {
		return nil
	}
	data := make([]byte, length) // beyond the table's end it stays zero
	if _, err := table.ReadAt(data, at); err != nil && err != io.EOF {
		return err
	}
	l.sums = append(l.sums, savedSums{at, data})
	return nil
}
