package unwritten

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"time"

	"golang.org/x/sys/unix"

	"skein/runtime/atomicfile"
)

const format = 1

var errReplaced = errors.New("another directory is in its place")

// baseline is what a directory had when the node last copied to it.
type baseline struct {
	Format int
	Dir    string
	Root   string // see identityOf
	// Contents is the digest of all names, types and bytes.
	Contents string
	// Inodes is the digest of all names, inode numbers, sizes and times. While it is the same, the bytes need not be read.
	// It is empty if a file was so new that a further write might not have changed its times.
	Inodes string `json:",omitempty"`
	// MountPoints are left out of both digests, as long as they are directories or empty files.
	MountPoints []string `json:",omitempty"`
	// Successor is that of a directory which the node is about to put in this one's place.
	Successor *baseline `json:",omitempty"`
}

// identityOf has the time of birth, since the number of an inode is soon used again. It is empty if the directory cannot be read.
func identityOf(dir string) string {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_INO|unix.STATX_BTIME, &st) != nil {
		return ""
	}
	return fmt.Sprint(st.Ino, st.Btime.Sec, st.Btime.Nsec)
}

// compare returns nil if a tree is still unwritten, and then all its directories are watched. tr.busy is held.
func (t *Tracker) compare(tr *tree) error {
	if tr.baseline.Root == "" {
		return t.takeBaseline(tr, &scan{maxEntries: 0})
	}
	if identityOf(tr.dir) != tr.baseline.Root {
		if err := t.acceptSuccessor(tr); err != nil {
			return err
		}
	}
	if tr.baseline.Inodes != "" {
		quick := &scan{maxEntries: maxEntries, skipsBytes: true}
		if err := t.walk(tr, quick); err != nil {
			return err
		}
		if quick.inodesDigest() == tr.baseline.Inodes {
			return t.confirm(tr, tr.baseline, quick)
		}
	}
	full := &scan{maxEntries: maxEntries}
	if err := t.walk(tr, full); err != nil {
		return err
	}
	if full.contentsDigest() != tr.baseline.Contents {
		return errWritten
	}
	next := tr.baseline
	next.Inodes = full.inodesDigest()
	return t.confirm(tr, next, full)
}

// takeBaseline accepts what a tree has now, if the scan does. tr.busy is held.
func (t *Tracker) takeBaseline(tr *tree, s *scan) error {
	next := baseline{Format: format, Dir: tr.dir, Root: identityOf(tr.dir), MountPoints: tr.baseline.MountPoints}
	if next.Root == "" {
		return errors.New("it cannot be read")
	}
	if err := t.walk(tr, s); err != nil {
		return err
	}
	next.Contents = s.contentsDigest()
	next.Inodes = s.inodesDigest()
	return t.confirm(tr, next, s)
}

func (t *Tracker) walk(tr *tree, s *scan) error {
	s.mountPoints = tr.baseline.MountPoints
	s.watch = func(fd int, name string) error { return t.addWatch(tr, fd, name) }
	return s.run(tr.dir)
}

// confirm notes that a scan has found a tree unwritten.
func (t *Tracker) confirm(tr *tree, next baseline, s *scan) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.storeBaseline(tr, next); err != nil {
		return err
	}
	tr.compared = true
	tr.copying = false
	t.scheduleComparison(tr, minCompareGap+time.Duration(s.entries)*gapPerEntry)
	return nil
}

// storeBaseline needs both locks.
func (t *Tracker) storeBaseline(tr *tree, next baseline) error {
	if !t.isTracked(tr) {
		return errWritten // A write during the scan has deleted the baseline, which must not come back.
	}
	if reflect.DeepEqual(next, tr.baseline) {
		return nil
	}
	tr.baseline = next
	content, err := json.Marshal(next)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(t.stateDir, 0o700); err != nil {
		return err
	}
	return atomicfile.Write(t.fileOf(tr.dir), content)
}

func (t *Tracker) fileOf(dir string) string {
	return filepath.Join(t.stateDir, fmt.Sprintf("%x.json", sha256.Sum256([]byte(dir))))
}

func (t *Tracker) deleteBaseline(dir string) error {
	if err := os.Remove(t.fileOf(dir)); err != nil {
		return err
	}
	return atomicfile.SyncDir(t.stateDir)
}

// loadBaselines passes over what it cannot read, which therefore counts as written.
func (t *Tracker) loadBaselines() (all []baseline) {
	entries, _ := os.ReadDir(t.stateDir)
	for _, entry := range entries {
		file := filepath.Join(t.stateDir, entry.Name())
		content, _ := os.ReadFile(file)
		var b baseline
		isReadable := json.Unmarshal(content, &b) == nil && b.Format == format
		if isReadable && b.Root != "" && file == t.fileOf(b.Dir) {
			all = append(all, b)
		}
	}
	return all
}
