// Package destination keeps backups where their owner wants them: in a directory, below a prefix of a bucket in S3 and in what speaks its protocol,
// or in a repository of restic.
//
// Each is a Folder. A backup appears under its name when it is whole: what
// fails leaves nothing. The package knows nothing of what it keeps.
package destination

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"skein/runtime/atomicfile"
)

const (
	partPrefix = ".skein-backup-" // of a file that is being written
	partAge    = time.Hour        // without a write: its writer is gone
)

// Directory is one of this machine's.
type Directory string

// Path is how a user names a file of the directory.
func (d Directory) Path(name string) string { return filepath.Join(string(d), name) }

// Save writes a file, in place of one that has the name, and returns its size in bytes.
func (d Directory) Save(_ context.Context, name string, content io.Reader) (n int64, err error) {
	d.removeParts()
	part, n, err := atomicfile.Stage(string(d), partPrefix, content)
	if err == nil {
		err = atomicfile.Commit(part, d.Path(name))
	}
	if err != nil {
		return 0, fmt.Errorf("save the backup: %w", err)
	}
	return n, nil
}

// Open reads a file.
func (d Directory) Open(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := os.Open(d.Path(name))
	if err != nil {
		return nil, fmt.Errorf("read the backup: %w", err)
	}
	return f, nil
}

// removeParts deletes what attempts left that were killed. What it cannot delete is in nobody's way.
func (d Directory) removeParts() {
	list, _ := os.ReadDir(string(d))
	for _, e := range list {
		if !strings.HasPrefix(e.Name(), partPrefix) {
			continue
		}
		if st, err := e.Info(); err == nil && st.Mode().IsRegular() && time.Since(st.ModTime()) > partAge {
			_ = os.Remove(d.Path(e.Name()))
		}
	}
}

// List lists the files.
func (d Directory) List(_ context.Context, prefix string) ([]File, error) {
	list, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	var files []File
	for _, e := range list {
		if !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), prefix) || strings.HasPrefix(e.Name(), partPrefix) {
			continue
		}
		if st, err := e.Info(); err == nil { // else it was removed meanwhile
			files = append(files, File{e.Name(), st.Size()})
		}
	}
	return files, nil
}

// Remove deletes a file.
func (d Directory) Remove(_ context.Context, name string) error { return os.Remove(d.Path(name)) }
