package snapshot

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
)

// walker knows what a copy of some directories has. Each of its walks brings that copy up to date, on this machine or on another.
type walker struct {
	trees []*tree
	spool string
	sums  sumTable
	round int      // counts the walks
	undo  *undoLog // nil unless there is a checkpoint
}

// tree is one of the directories.
type tree struct {
	dir    string
	root   *known
	clones bool // its file system has reflinks, as far as is known
	// hasLayers is set once a local copy has got something that an overlay would misread.
	hasLayers bool
}

// noteClone takes the result of an attempt to clone a file, and reports whether the file was cloned.
func (t *tree) noteClone(err error) (bool, error) {
	switch {
	case lacksReflinks(err):
		t.clones = false
		return false, nil
	case errors.Is(err, unix.EINVAL): // this file cannot, as one without copy-on-write on btrfs
		return false, nil
	}
	return err == nil, err
}

// known is a name in the copy.
type known struct {
	kind     uint32
	isStub   bool // its content is read in place
	inode    inode
	version  version
	round    int               // in which the source had it last
	children map[string]*known // of a directory
	size     int64             // of a regular file, as far as its hashes describe it
	sums     extent
	linked   *known // it is another name of this file
}

func newKnown(kind uint32) *known {
	k := &known{kind: kind}
	if kind == unix.S_IFDIR {
		k.children = map[string]*known{}
	}
	return k
}

func (dir *known) setChild(name string, k *known) {
	if k == nil {
		delete(dir.children, name)
	} else {
		dir.children[name] = k
	}
}

// destination is where a walk puts what the copy lacks.
type destination interface {
	emit(at place, c *volumepb.Change) error
	putFile(ctx context.Context, f changedFile) error
}

// changedFile is an open regular file that may differ from its copy.
type changedFile struct {
	named
	tree       *tree
	from       *os.File
	now        version
	blocks     int64 // of 512 bytes, that it takes on the disk
	attributes *volumepb.Change
	inPause    bool
}

// finish notes that the copy has the file's content, and gives it the attributes.
func (f changedFile) finish(out destination) error {
	f.version = f.now
	return out.emit(f.at, f.attributes)
}

// newWalker returns a walker for an empty copy. spool is an empty directory, which close removes.
func newWalker(dirs []string, spool string) (*walker, error) {
	table, err := os.Create(filepath.Join(spool, "sums"))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(spool))
	}
	w := &walker{spool: spool, sums: sumTable{file: table}}
	for _, dir := range dirs {
		w.trees = append(w.trees, &tree{dir: dir, root: newKnown(unix.S_IFDIR), clones: true})
	}
	return w, nil
}

func (w *walker) close() error { return errors.Join(w.sums.file.Close(), os.RemoveAll(w.spool)) }

func (w *walker) newWalk(out destination) *walk { return &walk{walker: w, out: out} }

// snapshot walks while the writers run, and then has pause run a walk while they do not. After a conflict, such as a pause that has reached
// its limit, both are repeated.
func (w *walker) snapshot(ctx context.Context, out destination, pause func(*walk) error) error {
	for try := 1; ; try++ {
		if err := w.newWalk(out).run(ctx); err != nil {
			return err
		}
		paused := w.newWalk(out)
		paused.inPause = true
		err := pause(paused)
		if err == nil {
			return paused.makeLinks(out)
		}
		if !errdefs.IsConflict(err) || try == tries {
			return err
		}
	}
}

// resize gives the copy of a file, and its hashes, the size that the file has now.
func (w *walker) resize(out destination, f changedFile) error {
	if f.now.size == f.size {
		return nil
	}
	if err := w.sums.resize(&f.sums, f.size, f.now.size); err != nil {
		return err
	}
	f.size = f.now.size
	return out.emit(f.at, &volumepb.Change{Op: volumepb.Change_RESIZE, Number: f.size})
}

// syncFile writes the blocks that differ from the copy. It reads the source once, and the copy never: its hashes are on disk.
func (w *walker) syncFile(ctx context.Context, out destination, content io.WriterAt, f changedFile) error {
	if err := w.resize(out, f); err != nil {
		return err
	}
	if err := syncBlocks(ctx, content, f.from, w.sums.of(f.sums), f.size); err != nil {
		return err
	}
	return f.finish(out)
}
