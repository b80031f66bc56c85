// Package volumes keeps this node's volumes: directories that outlive containers. A device's or a plugin's data is mounted on such a directory.
//
// A volume is STATE/NAME with its record and its data, as Docker lays them out. It appears and disappears by a rename, so that a crash
// leaves no half volume. Only what carries a mark of ours is ever deleted unasked: other directories are adopted as volumes or left alone
// (open.go). Names are checked before they become paths. Filling a volume from an image follows no link and overwrites nothing (populate.go).
// The package knows nothing of containers: whether a volume is in use is its caller's to say. Used by agent/engine.
package volumes

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"skein/agent/statefile"
	"skein/manager/api"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"github.com/docker/go-units"

	"skein/agent/volumes/plugin"
	"skein/agent/volumes/quota"
	"skein/runtime/atomicfile"
)

// Volume is one volume's record.
type Volume struct {
	Name      string
	Created   time.Time
	Labels    map[string]string
	Anonymous bool // made for one container, removed with it
	// Driver is the plugin that has the data; empty for a local volume.
	Driver string `json:",omitempty"`
	// Options are the plugin's, or those of Docker's local driver; see api.CheckVolumeOptions.
	Options map[string]string `json:",omitempty"`
	// ID and Generation are the identity by which the cluster knows the data: see manager/volumes. Only a named volume with data here has one.
	ID         string `json:",omitempty"`
	Generation uint64 `json:",omitempty"`
	// Restored says that a person has made it of an archive, and that the cluster has not stamped it since.
	Restored bool `json:",omitempty"`
	// WasAhead marks a former standby copy that was kept because its volume had gone back in time.
	WasAhead bool `json:",omitempty"`
}

// Local is the name of the driver that is built in.
const Local = "local"

// DriverName is the driver as clients see it.
func (v Volume) DriverName() string { return cmp.Or(v.Driver, Local) }

// limit is the size of a local volume in bytes, 0 if it has none.
func (v Volume) limit() int64 {
	if size, err := units.RAMInBytes(v.Options[api.VolumeSize]); err == nil && v.Driver == "" {
		return size
	}
	return 0
}

// Store is the volumes under one directory. Methods are safe for concurrent use.
type Store struct {
	// Plugins is where volume plugins are found. Set it before the first use.
	Plugins plugin.Dirs

	dir  string
	log  *slog.Logger
	left []string // marked directories that New found

	mu sync.Mutex
	m  map[string]Volume
}

const (
	recordFile   = "volume.json"
	recordFormat = 2 // see statefile.Decode; only volumes with a plugin or a size need more than 1
	dataDir      = "_data"
	newDir       = "_new" // data being filled

	// mark begins the names of directories that are not volumes yet or no more. Volumes' names begin with no dot.
	mark = ".skein-"
)

// maxName is the length of a volume's name. Counted in the expression it would take 50 KiB in every daemon.
const maxName = 128

var validName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]*$`)

// CheckName refuses what cannot be a volume's name.
func CheckName(name string) error {
	if len(name) > maxName || !validName.MatchString(name) {
		return fmt.Errorf("%q includes invalid characters for a local volume name, only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed: %w", name, errdefs.ErrInvalidArgument)
	}
	return nil
}

// Create makes the volume unless one of its name exists, which it returns, and reports whether it did. It sets the time of creation.
func (s *Store) Create(want Volume) (v Volume, created bool, err error) {
	name := want.Name
	if want.Driver == "" {
		err = api.CheckVolumeOptions(want.Options)
	}
	if err := errors.Join(CheckName(name), err); err != nil {
		return v, false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.m[name]; ok {
		return v, false, nil
	}
	v = want.identified()
	v.Created = time.Now().UTC()
	err = s.add(v)
	if errors.Is(err, fs.ErrExist) && v.Driver == "" && v.limit() == 0 {
		v, err = s.takeOver(v) // put there while the daemon runs
	}
	if err != nil {
		return Volume{}, false, fmt.Errorf("create volume %s: %w", name, err)
	}
	s.m[name] = v
	return v, true, nil
}

// add makes the volume's directory under a mark of ours and renames it when it is complete. What is in the way stays: fs.ErrExist.
func (s *Store) add(v Volume) error {
	tmp, err := s.prepare(v)
	if err != nil {
		return err
	}
	if err := s.publish(tmp, v.Name); err != nil {
		return errors.Join(err, os.RemoveAll(tmp))
	}
	return nil
}

// prepare makes the directory of an empty volume under a mark of ours.
func (s *Store) prepare(v Volume) (string, error) {
	tmp, err := os.MkdirTemp(s.dir, mark+"new-")
	if err != nil {
		return "", err
	}
	data := filepath.Join(tmp, dataDir)
	err = os.Mkdir(data, 0o755)
	if err == nil {
		err = errors.Join(os.Chmod(data, 0o755), os.Chmod(tmp, 0o701)) // its data are for the containers' users, by their own modes
	}
	if err == nil && v.limit() > 0 {
		err = quota.Set(tmp, v.limit())
	}
	if err == nil {
		err = writeRecord(tmp, v)
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(tmp))
	}
	return tmp, nil
}

func (s *Store) publish(tmp, name string) error {
	err := unix.Rename(tmp, filepath.Join(s.dir, name)) // replaces an empty directory only; os.Rename replaces none
	if errors.Is(err, unix.ENOTDIR) {                   // a file is in the way
		err = fs.ErrExist
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(s.dir)
}

// writeRecord replaces the record in dir durably.
func writeRecord(dir string, v Volume) error {
	format := 1
	if v.Driver != "" || v.limit() > 0 {
		format = recordFormat
	}
	b, err := json.Marshal(struct {
		Format int
		Volume
	}{format, v})
	if err != nil {
		return err
	}
	return statefile.Write(filepath.Join(dir, recordFile), b)
}

// Get finds a volume.
func (s *Store) Get(name string) (Volume, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, ok := s.m[name]
	if !ok {
		return v, fmt.Errorf("get %s: no such volume: %w", name, errdefs.ErrNotFound)
	}
	return v, nil
}

// List returns all volumes by name.
func (s *Store) List() []Volume {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Volume, 0, len(s.m))
	for _, v := range s.m {
		out = append(out, v)
	}
	slices.SortFunc(out, func(a, b Volume) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Path is the directory to mount.
func (s *Store) Path(name string) string { return filepath.Join(s.dir, name, dataDir) }

// Remove takes away the volume, which must not be in use, and frees its name. The caller deletes its data with deleteData, which may take
// long and needs no lock; what that leaves goes at a next start.
func (s *Store) Remove(name string) (deleteData func() error, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.m[name]; !ok {
		return nil, fmt.Errorf("get %s: no such volume: %w", name, errdefs.ErrNotFound)
	}
	rest := filepath.Join(s.dir, mark+"removed-"+name+"-"+rand.Text())
	if err := os.Rename(filepath.Join(s.dir, name), rest); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("remove volume %s: %w", name, err)
	}
	delete(s.m, name)
	return func() error {
		err := atomicfile.SyncDir(s.dir) // the volume is gone for good before its data is
		if err == nil {
			err = deleteTree(rest)
		}
		if err != nil {
			return fmt.Errorf("volume %s is removed, but deleting its data failed: %w: %s is deleted when the daemon next starts", name, err, rest)
		}
		return nil
	}, nil
}

// deleteTree deletes a directory of a volume, but not what is mounted in it.
func deleteTree(dir string) error {
	if err := unmountData(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir) // follows no links and goes by handles
}

// Empty reports whether nothing is in the volume yet.
func (s *Store) Empty(name string) (bool, error) {
	f, err := os.Open(s.Path(name))
	if err != nil {
		return false, fmt.Errorf("read volume %s: %w", name, err)
	}
	defer f.Close()
	_, err = f.Readdirnames(1)
	if errors.Is(err, io.EOF) {
		return true, nil
	}
	return false, err
}

// extracted makes an argument of fill.
func extracted(extract func(dir string) error) func(string) (string, error) {
	return func(tmp string) (string, error) {
		if err := extract(tmp); err != nil {
			return "", err
		}
		data := filepath.Join(tmp, dataDir)
		if st, err := os.Lstat(data); err != nil || !st.IsDir() {
			return "", fmt.Errorf("there is no directory %s in it: %w", dataDir, errdefs.ErrInvalidArgument)
		}
		return data, SyncFilesystem(data)
	}
}

// fill has write make a directory below tmp, which becomes the data of the volume in dir.
func fill(dir string, write func(tmp string) (data string, err error)) error {
	tmp := filepath.Join(dir, newDir)
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	err := os.Mkdir(tmp, 0o700)
	if err == nil {
		var data string
		if data, err = write(tmp); err == nil {
			err = unix.Rename(data, filepath.Join(dir, dataDir)) // replaces an empty directory only
		}
	}
	if err == nil {
		err = atomicfile.SyncDir(dir)
	}
	return errors.Join(err, os.RemoveAll(tmp))
}

// Size is the bytes of the volume's files, -1 if they are elsewhere.
func (s *Store) Size(name string) int64 {
	if v, err := s.Get(name); err == nil && v.Mounted() {
		return -1
	}
	return SizeOf(s.Path(name))
}

// SizeOf is the bytes of the files at a path.
func SizeOf(path string) int64 {
	var sum int64
	_ = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if i, err := d.Info(); err == nil {
				sum += i.Size()
			}
		}
		return nil // a figure for people: what is gone meanwhile does not count
	})
	return sum
}
