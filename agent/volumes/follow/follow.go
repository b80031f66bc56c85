// Package follow gives a volume the files of another image, as long as it holds only what the node has copied from one. See DESIGN.md.
package follow

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"skein/agent/volumes"
	"skein/agent/volumes/unwritten"
	"skein/runtime/atomicfile"
)

// These are beside a volume's data.
const (
	originFile   = "origin.json"
	manifestFile = "manifest.json"
	partialDir   = "_partial"
	updateDir    = "_update"
	formerDir    = "_former"
)

const format = 1

// ErrStays says that a volume keeps its files, which is no failure.
var ErrStays = errors.New("the volume does not follow its image")

// afterStep is where tests end the daemon, or write to the volume.
var afterStep = func() {}

// Volume is a local volume. The caller keeps other calls for it, and starts of containers with it, from running at the same time.
type Volume struct {
	Name   string
	Store  *volumes.Store
	Writes *unwritten.Tracker
	// MountPoints are the paths in the volume that the runtime may have made to mount something on them.
	MountPoints []string
	// Pinned are the paths in the volume that a running container has a mount on, or has mounted by themselves.
	Pinned []string
}

// Origin says where a volume's files are from.
type Origin struct {
	Image   string // its ID
	Service string `json:",omitempty"`
	Target  string `json:",omitempty"` // the folder of the image
	// IsJob says that the service runs to an end, as a migration does.
	IsJob bool `json:",omitempty"`
}

// Origin returns the zero value if it is not known.
func (v Volume) Origin() Origin {
	origin, _ := readRecord[Origin](v.path(originFile))
	return origin
}

// SetOrigin changes no file of the volume.
func (v Volume) SetOrigin(origin Origin) error { return writeRecord(v.path(originFile), origin) }

// RecordFill is called before the directory src of an image is copied into an empty named volume.
func (v Volume) RecordFill(origin Origin, src *os.File) error {
	files, err := manifestOf(src)
	if err != nil {
		return err
	}
	if err := writeRecord(v.path(manifestFile), files); err != nil {
		return err
	}
	return v.SetOrigin(origin)
}

// Forget deletes the records, which works on a full disk too. A named volume then stays as it is.
func (v Volume) Forget() error {
	for _, name := range []string{originFile, manifestFile} {
		if err := os.Remove(v.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (v Volume) data() string { return v.Store.Path(v.Name) }

// path returns the place of something beside the volume's data.
func (v Volume) path(names ...string) string {
	return filepath.Join(filepath.Dir(v.data()), filepath.Join(names...))
}

// stage copies a directory of an image into partialDir, and returns the copy's path. The caller deletes partialDir.
func (v Volume) stage(src *os.File) (string, error) {
	if err := os.RemoveAll(v.path(partialDir)); err != nil {
		return "", err
	}

	staged, probe := v.path(partialDir, newFiles), v.path(partialDir, removedFiles)
	if err := errors.Join(os.MkdirAll(staged, 0o700), os.MkdirAll(probe, 0o700)); err != nil {
		return "", err
	}
	if err := exchange(staged, probe); errors.Is(err, unix.EINVAL) {
		return "", errors.Join(ErrStays, errors.New("its file system cannot exchange two names"))
	}

	err := volumes.CopyTree(staged, src)
	afterStep()
	return staged, err
}

func exchange(a, b string) error {
	return unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

type record[T any] struct {
	Format int
	Value  T
}

func writeRecord[T any](file string, value T) error {
	content, err := json.Marshal(record[T]{Format: format, Value: value})
	if err != nil {
		return err
	}
	return atomicfile.Write(file, content)
}

func readRecord[T any](file string) (value T, _ error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return value, err
	}

	var stored record[T]
	if err := json.Unmarshal(content, &stored); err != nil {
		return value, err
	}
	if stored.Format != format {
		return value, errors.New(file + " is of a newer version")
	}
	return stored.Value, nil
}
