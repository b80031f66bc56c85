package binds

import (
	"fmt"
	"os"
)

// isUnmounted is the rule for disks and shares: a path with nothing in it, on a file system below the one that it was last seen on, is only
// the place where that one gets mounted. t.mu is held.
func (t *Table) isUnmounted(path string, seen sight) bool {
	hasNothing := seen.state == Absent || seen.state == Empty
	return hasNothing && seen.medium < t.lastMedium(path)
}

func (t *Table) lastMedium(path string) medium {
	switch {
	case t.shares[path]:
		return share
	case t.paths[path].OwnDisk:
		return ownDisk
	}
	return rootDisk
}

// noteMedium stores where a path is now, if that is news. t.mu is held.
func (t *Table) noteMedium(path string, now medium) error {
	before := t.lastMedium(path)
	delete(t.shares, path)
	if now == share {
		t.shares[path] = true
	}
	if r, known := t.paths[path]; known {
		r.OwnDisk = now != rootDisk
		t.paths[path] = r
	}
	if t.lastMedium(path) != before {
		t.unsaved = true
	}
	if !t.unsaved {
		return nil
	}
	return t.save(t.paths)
}

// IsShare reports whether a path was last seen on a share. It does not touch the path.
func (t *Table) IsShare(path string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.shares[path]
}

// AcceptUnmounted makes an Unmounted path an empty directory on the file system that it is on now.
func (t *Table) AcceptUnmounted(path string) error {
	if err := os.MkdirAll(path, 0o755); err != nil {
		return err
	}
	seen, err := t.inspectInTime(path)
	if err != nil {
		return fmt.Errorf("bind %s: %w", path, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.noteMedium(path, seen.medium)
}
