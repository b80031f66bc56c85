package skeinapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"

	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

const maxEntries = 10_000

func (s *server) listFiles(_ context.Context, r Request) (listing endpoint.Listing, _ error) {
	err := s.inVolume(r, func(root *os.Root, name string) (err error) {
		listing, err = list(root, name)
		return err
	})
	return listing, err
}

func (s *server) getFile(_ context.Context, r Request) (endpoint.Bytes, error) {
	return endpoint.Bytes{}, s.inVolume(r, func(root *os.Root, name string) error { return send(r, root, name) })
}

// inVolume has the file of a request read. Containers write volumes, so no link is followed out of one, and nothing is opened but
// directories and regular files.
func (s *server) inVolume(r Request, read func(root *os.Root, name string) error) error {
	root, err := s.OpenVolume(r.Ref)
	if err != nil {
		return err
	}
	defer root.Close()
	name := path.Clean("/" + r.Query.Get("path"))
	err = read(root, path.Join(".", name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errkind.NotFound("volume %s has no file %.200q", r.Ref, name)
	case err != nil:
		return errkind.Invalid("read %.200q of volume %s: %v", name, r.Ref, err)
	}
	return nil
}

func list(root *os.Root, name string) (listing endpoint.Listing, _ error) {
	dir, err := root.OpenFile(name, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return listing, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(maxEntries + 1)
	if err != nil && err != io.EOF {
		return listing, err
	}
	slices.Sort(names)
	listing = endpoint.Listing{Entries: []endpoint.File{}, More: len(names) > maxEntries}
	for _, entry := range names[:min(len(names), maxEntries)] {
		info, err := root.Lstat(path.Join(name, entry))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return listing, err
		}
		e := endpoint.File{Name: entry, Mode: (info.Mode() & (fs.ModeType | fs.ModePerm)).String(), Size: info.Size()}
		if t := info.ModTime().UTC(); t.Year() >= 0 && t.Year() <= 9999 { // JSON has no others
			e.Modified = t
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			e.Target, _ = root.Readlink(path.Join(name, entry)) // it may be gone
		}
		listing.Entries = append(listing.Entries, e)
	}
	return listing, nil
}

func send(r Request, root *os.Root, name string) error {
	// Opening a device acts on the host, and opening a pipe waits: look at a handle first, then open that very file.
	handle, err := root.OpenFile(name, unix.O_PATH, 0)
	if err != nil {
		return err
	}
	defer handle.Close()
	info, err := handle.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is no regular file")
	}
	f, err := os.Open(fmt.Sprint("/proc/self/fd/", handle.Fd()))
	if err != nil {
		return err
	}
	defer f.Close()
	w := r.stream()
	w.Header().Set("Content-Length", fmt.Sprint(info.Size()))
	_, _ = io.CopyN(w, f, info.Size()) // the client sees a failure by the length
	return nil
}
