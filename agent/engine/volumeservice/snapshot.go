package volumeservice

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"skein/agent/api/dockerapi"
	"skein/agent/volumes"
	"skein/agent/volumes/snapshot"
	"skein/runtime/errkind"
)

// Snapshot is a copy of volumes as of one moment.
type Snapshot struct {
	// Taken is when their containers went on, and Paused for how long they had stood still.
	Taken  time.Time
	Paused time.Duration
	dir    string
	copied *snapshot.Copy
}

// Snapshot copies volumes. Their containers stand still for at most limit at a time. reserve is free space that is left alone.
func (vs *Service) Snapshot(ctx context.Context, names []string, limit time.Duration, reserve int64) (_ *Snapshot, err error) {
	s := &Snapshot{}
	if s.dir, err = vs.cfg.Store.Scratch(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("snapshot of %s: %w", strings.Join(names, ", "), errors.Join(err, s.Remove()))
		}
	}()
	var sources []snapshot.Source
	var before []volumes.Volume
	for _, name := range names {
		v, dir, err := vs.storageOf(name).locate(name)
		if err != nil {
			return nil, err
		}
		if err := os.Mkdir(s.Dir(name), 0o700); err != nil {
			return nil, err
		}
		before = append(before, v)
		sources = append(sources, snapshot.Source{From: dir, To: volumes.DataIn(s.Dir(name))})
	}
	const advice = `raise the backup's "freeze", give it a "dump" command, or keep the volumes on XFS or btrfs`
	still := func(ctx context.Context, read func(context.Context) error) error {
		began := time.Now()
		err := vs.WhilePaused(ctx, names, limit, advice, read)
		s.Taken, s.Paused = time.Now(), time.Since(began)
		return err
	}
	s.copied, err = snapshot.Take(ctx, sources, snapshot.Options{Still: still, Spool: s.dir, Reserve: reserve})
	if err != nil {
		return nil, err
	}
	for _, v := range before {
		if now, err := vs.storageOf(v.Name).Get(v.Name); err != nil || now.ID != v.ID {
			return nil, errkind.Conflict("volume %s was removed or replaced meanwhile: try again", v.Name)
		}
	}
	return s, nil
}

// Dir has the files of a volume, in its directory "_data".
func (s *Snapshot) Dir(name string) string {
	if isFolder(name) { // A path has slashes, and may be too long for a file name.
		return filepath.Join(s.dir, fmt.Sprintf("folder-%x", sha256.Sum256([]byte(name))))
	}
	return filepath.Join(s.dir, "volume-"+name)
}

// Save writes a volume's files as SaveVolume does. The archive gets its end only if Verify passes.
func (s *Snapshot) Save(ctx context.Context, name string, w io.Writer) error {
	return writeArchive(w, volumes.DataIn(s.Dir(name)), func(pack func(context.Context) error) error {
		err := pack(ctx)
		return cmp.Or(s.Verify(ctx, name), err) // A change is also the better explanation of a file that could not be read.
	})
}

// ReadsInPlace reports whether the copy of a volume did not fit, so that what is read from Dir counts only after Verify.
func (s *Snapshot) ReadsInPlace(name string) bool {
	return s.copied.ReadsInPlace(volumes.DataIn(s.Dir(name)))
}

// Verify fails if a file of a volume that is read in place has changed since the snapshot.
func (s *Snapshot) Verify(ctx context.Context, name string) error {
	return s.copied.Verify(ctx, volumes.DataIn(s.Dir(name)))
}

// Remove deletes the copy.
func (s *Snapshot) Remove() error {
	if s.copied != nil {
		if err := s.copied.Close(); err != nil {
			return err
		}
	}
	return os.RemoveAll(s.dir)
}

// RemoveScratch removes the unnamed volumes with a label, or with LABEL=VALUE.
func (vs *Service) RemoveScratch(ctx context.Context, label string) (err error) {
	for _, v := range vs.cfg.Store.List() {
		if v.Anonymous && (dockerapi.Filters{"label": {label}}).MatchLabels(v.Labels) {
			err = errors.Join(err, vs.VolumeRemove(ctx, v.Name, true))
		}
	}
	return err
}

// StoredLabel returns a label of a volume, "" if either is not there. The API shows none of an unnamed volume.
func (vs *Service) StoredLabel(name, label string) string {
	v, _ := vs.cfg.Store.Get(name)
	return v.Labels[label]
}
