package volumes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"skein/agent/statefile"
	"skein/manager/api"

	"github.com/containerd/errdefs"
	"github.com/moby/sys/mount"
)

const (
	damagedFile = recordFile + ".damaged" // a record that could not be read, kept
	optionsFile = "opts.json"             // Docker's options of a volume, such as those of an NFS mount
)

// New reads the volumes under dir, which it makes. A directory that is laid out as a volume but has no record of its own (copied from
// Docker or from another volume, restored from a backup) is adopted; everything else there is left alone. Both are logged.
func New(dir string, log *slog.Logger) (*Store, error) {
	if err := os.MkdirAll(dir, 0o701); err != nil {
		return nil, fmt.Errorf("volumes: %w", err)
	}
	s := &Store{dir: dir, log: log, m: map[string]Volume{}}
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("read volumes: %w", err)
	}
	for _, d := range list {
		if d.Name() == standbyDir {
			continue
		}
		if strings.HasPrefix(d.Name(), mark) {
			s.left = append(s.left, d.Name())
			continue
		}
		v, err := readRecord(filepath.Join(dir, d.Name()))
		if err != nil || v.Name != d.Name() {
			v, err = s.adopt(d.Name(), v, err)
		}
		if err != nil {
			log.Warn("left alone what cannot be used as a volume", "path", filepath.Join(dir, d.Name()), "reason", err)
			continue
		}
		s.m[v.Name] = v

		// Before a backup or a move can take half of an image's files.
		if err := s.FinishPopulate(v.Name); err != nil {
			log.Warn("a volume is half filled: the next start of a container with it tries again", "volume", v.Name, "err", err)
		}
	}

	s.identifyAll()
	return s, nil
}

func readRecord(dir string) (v Volume, err error) {
	_, err = statefile.Read(filepath.Join(dir, recordFile), func(b []byte) error {
		v = Volume{}
		return statefile.Decode(b, recordFormat, &v)
	})
	return v, err
}

// adopt gives the directory name a record of its own. found is the record that it has, of another volume, or recordErr why it has none.
func (s *Store) adopt(name string, found Volume, recordErr error) (Volume, error) {
	if err := CheckName(name); err != nil {
		return Volume{}, err
	}
	dir := filepath.Join(s.dir, name)
	st, err := os.Stat(dir)
	if err != nil {
		return Volume{}, err
	}
	v := Volume{Name: name, Created: st.ModTime().UTC(), Labels: found.Labels, Driver: found.Driver, Options: found.Options}
	reason := "it has no record: it was copied here, or its creation or removal was cut short"
	switch {
	case recordErr == nil:
		reason = fmt.Sprintf("its record is of volume %q", found.Name)
	case !errors.Is(recordErr, fs.ErrNotExist):
		reason = recordErr.Error()
	}
	if v, err = s.takeOver(v); err != nil {
		return Volume{}, err
	}
	s.log.Warn("adopted a directory as a volume", "volume", name, "path", dir, "reason", reason)
	return v, nil
}

// takeOver makes the directory of v's name its volume, with the data that is in it and the options that Docker had for it.
func (s *Store) takeOver(v Volume) (Volume, error) {
	dir := filepath.Join(s.dir, v.Name)
	if st, err := os.Stat(filepath.Join(dir, dataDir)); err != nil || !st.IsDir() {
		return v, fmt.Errorf("%s exists but is not a volume (it has no directory %s): move it away to use its name: %w", dir, dataDir, errdefs.ErrConflict)
	}
	found, err := dockerOptions(filepath.Join(dir, optionsFile))
	if err != nil {
		return v, err
	}
	if found != nil {
		v.Options = found
	}
	_, err = readRecord(dir)
	if newer, ok := errors.AsType[*statefile.NewerError](err); ok {
		return v, fmt.Errorf("%w: %w", newer, errdefs.ErrConflict)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		if err := os.Rename(filepath.Join(dir, recordFile), filepath.Join(dir, damagedFile)); err != nil {
			return v, err
		}
	}
	return v, writeRecord(dir, v)
}

// dockerOptions reads the options of a volume as Docker keeps them. It returns nil if there are none.
func dockerOptions(file string) (map[string]string, error) {
	b, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var o struct{ MountType, MountOpts, MountDevice string }
	if err == nil {
		err = json.Unmarshal(b, &o)
	}
	if err != nil || o.MountType == "" && o.MountDevice == "" {
		return nil, err
	}
	opts := map[string]string{api.VolumeType: o.MountType, api.VolumeDevice: o.MountDevice}
	if o.MountOpts != "" {
		opts[api.VolumeFlags] = o.MountOpts
	}
	if err := api.CheckVolumeOptions(opts); err != nil {
		return nil, fmt.Errorf("%s: %w: its data may be elsewhere: move %s away to use its name", file, err, filepath.Dir(file))
	}
	return opts, nil
}

// deleteLeftover also unmounts the overlays of a snapshot that read files in place.
func deleteLeftover(path string) error {
	info, err := os.Lstat(path) // A link is not followed: what is mounted where it leads is not ours.
	if err == nil && info.IsDir() && strings.HasPrefix(info.Name(), mark+"scratch-") {
		resolved, err := filepath.EvalSymlinks(path) // as the kernel lists mounts
		if err != nil {
			return err
		}
		if err := mount.RecursiveUnmount(resolved); err != nil {
			return err
		}
	}
	return deleteMarked(path)
}

// DeleteLeft deletes what creations and removals that a crash cut short have left: directories with a mark of ours that New found.
func (s *Store) DeleteLeft(ctx context.Context) {
	for _, name := range s.left {
		if ctx.Err() != nil {
			return
		}
		path := filepath.Join(s.dir, name)
		if err := deleteLeftover(path); err != nil {
			s.log.Error("delete the rest of a removed volume", "path", path, "err", err)
			continue
		}
		s.log.Info("deleted the rest of a removed volume", "path", path)
	}
}
