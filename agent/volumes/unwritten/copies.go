package unwritten

import (
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
)

// What the node itself puts into a directory is no write.

// CopyImage runs fill, which copies an image's files to a directory that no container has mounted.
func (t *Tracker) CopyImage(dir string, fill func() error) error {
	return t.copyTo(dir, fill, &scan{maxEntries: maxEntries})
}

// CopySeeds runs fill, which brings a project's files up to date. Other tasks may write meanwhile, so the directory stays unwritten only if
// it then has exactly these files.
func (t *Tracker) CopySeeds(dir string, files map[string][]byte, fill func() error) error {
	expected := map[string]digest{}
	for name, content := range files {
		expected[name] = sha256.Sum256(content)
	}
	return t.copyTo(dir, fill, &scan{maxEntries: maxEntries, expected: expected})
}

func (t *Tracker) copyTo(dir string, fill func() error, after *scan) error {
	// A task's claim has looked at all its data. So a directory that was never compared is no data of this node, but on a share.
	tr, compared := t.find(dir)
	if !compared {
		t.MarkWritten(dir)
		return fill()
	}
	tr.busy.Lock()
	defer tr.busy.Unlock()
	if err := t.compare(tr); err != nil {
		t.dropOnError(tr, err)
		return fill()
	}
	t.mu.Lock()
	tr.copying = true
	t.unwatch(tr)
	t.mu.Unlock()
	if err := fill(); err != nil {
		t.dropOnError(tr, t.compare(tr))
		return err
	}
	t.dropOnError(tr, t.takeBaseline(tr, after))
	return nil
}

// AllowMountPoints says that the runtime may make these paths below a directory, to mount something on them.
func (t *Tracker) AllowMountPoints(dir string, names []string) {
	tr, compared := t.find(dir)
	if !compared || len(names) == 0 {
		return
	}
	tr.busy.Lock()
	defer tr.busy.Unlock()
	next := tr.baseline
	for _, name := range names {
		for ; name != path.Dir(name); name = path.Dir(name) {
			// What exists already is a part of the digests, and stays so.
			_, err := os.Lstat(path.Join(dir, name))
			if errors.Is(err, fs.ErrNotExist) && !slices.Contains(next.MountPoints, name) {
				next.MountPoints = append(next.MountPoints, name)
			}
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.storeBaseline(tr, next); err != nil {
		t.drop(tr, err)
	}
}
