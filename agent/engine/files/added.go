package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// This file finds the files of a volume or a writable layer that are not the image's. It reads no content.

const (
	maxExamples = 3
	// maxSearched bounds the entries that one search looks at.
	maxSearched = 200_000
)

var errTooManyEntries = errors.New("it has too many files and folders to search")

// AddedSearch looks for regular files that an image has not brought, or that were rewritten since.
type AddedSearch struct {
	// Path is where the container sees the files.
	Path string
	// Skips leaves out a file or folder below Path.
	Skips func(inContainer string, isFolder bool) bool

	examples []string
	searched int
}

// InLayer searches the container's own layer. It returns a few paths in the container, and none only if there are none.
func (s AddedSearch) InLayer(ctx context.Context, layers Layers) ([]string, error) {
	return s.In(ctx, layers.upper, s.Path, layers)
}

// In is InLayer for what root has at a subpath. With zero layers, no file is the image's.
func (s AddedSearch) In(ctx context.Context, root *os.File, subpath string, layers Layers) ([]string, error) {
	top := root
	if subpath != "" {
		inner, err := openIfPresent(root, subpath)
		if inner == nil {
			return nil, err
		}
		defer inner.Close()
		top = inner
	}

	ofImage, err := openIfPresent(layers.lower, s.Path)
	if err != nil {
		return nil, err
	}
	if ofImage != nil {
		defer ofImage.Close()
	}

	info, err := top.Stat()
	if err == nil {
		err = s.visit(ctx, s.Path, top, info, ofImage, 0)
	}
	if len(s.examples) > 0 {
		return s.examples, nil // What could not be searched does not change the answer.
	}
	return nil, err
}

// openIfPresent returns nil if root is nil, or has no such path.
func openIfPresent(root *os.File, name string) (*os.File, error) {
	if root == nil {
		return nil, nil
	}

	f, err := OpenIn(root, name, unix.O_PATH)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
		return nil, nil
	}
	return f, err
}

// visit takes a file or folder, and what the image has in its place, which may be nil.
func (s *AddedSearch) visit(ctx context.Context, name string, f *os.File, info os.FileInfo, ofImage *os.File, depth int) error {
	if info.IsDir() {
		return s.searchFolder(ctx, name, f, ofImage, depth)
	}

	if info.Mode().IsRegular() && !isCopyOf(ofImage, f, info) {
		s.examples = append(s.examples, name)
	}
	return nil
}

func (s *AddedSearch) searchFolder(ctx context.Context, name string, folder, ofImage *os.File, depth int) error {
	if depth > maxTreeDepth {
		return errTooManyEntries
	}

	listing, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", folder.Fd()))
	if err != nil {
		return err
	}
	defer listing.Close()

	// A folder of uploads may have millions of names, and its first few settle the question.
	const batch = 1024
	for len(s.examples) < maxExamples {
		children, err := listing.Readdirnames(batch)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		slices.Sort(children)
		for _, child := range children {
			if err := s.visitChild(ctx, path.Join(name, child), folder, ofImage, depth); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *AddedSearch) visitChild(ctx context.Context, name string, parent, parentOfImage *os.File, depth int) error {
	s.searched++
	switch {
	case len(s.examples) >= maxExamples:
		return nil
	case s.searched > maxSearched:
		return errTooManyEntries
	case ctx.Err() != nil:
		return ctx.Err()
	}

	f, info, err := openChild(parent, path.Base(name))
	if f == nil {
		return err
	}
	defer f.Close()
	if IsMountPoint(name) || s.Skips(name, info.IsDir()) {
		return nil
	}

	var ofImage *os.File
	if parentOfImage != nil {
		if ofImage, _, err = openChild(parentOfImage, path.Base(name)); err != nil {
			return err
		}
	}
	if ofImage != nil {
		defer ofImage.Close()
	}
	return s.visit(ctx, name, f, info, ofImage, depth+1)
}

// isCopyOf reports whether a file is the image's, which may be nil. The size alone would miss an SQLite database that the image has
// brought, and that the app has changed in place.
func isCopyOf(ofImage, f *os.File, info os.FileInfo) bool {
	if ofImage == nil {
		return false
	}
	original, err := ofImage.Stat()
	if err != nil || !original.Mode().IsRegular() || original.Size() != info.Size() {
		return false
	}
	if original.ModTime().Truncate(time.Microsecond).Equal(info.ModTime().Truncate(time.Microsecond)) {
		return true
	}

	// An earlier build may have filled the volume. A copy keeps the time of its original, so it is older than its own birth until a write.
	var st unix.Statx_t
	if unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &st) != nil || st.Mask&unix.STATX_BTIME == 0 {
		return false
	}
	return info.ModTime().Before(time.Unix(st.Btime.Sec, int64(st.Btime.Nsec)))
}
