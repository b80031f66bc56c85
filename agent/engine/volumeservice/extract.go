package volumeservice

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"skein/agent/volumes/snapshot"
	"skein/runtime/errkind"
	"skein/runtime/layer"
)

const (
	// unpacked is where Extract keeps an archive's files until it knows which directory of them is the volume.
	unpacked = "archive"
	// toolRoot is the first entry of docker-volume-backup's archives, which have a directory for each volume below it. Tar drops the slash.
	toolRoot = "/backup"
	// diskBlock is the unit in which the usual file systems give out space.
	diskBlock = 4096
)

// Extract unpacks the archive of a volume, so that its files are in the directory volumeData below the empty directory dir.
//
// It takes tar, plain or in gzip, zstd or bzip2. An archive that begins with a directory and has nothing outside of it was made of that
// directory, which becomes the volume: volumeData in ours, "." of "tar -C /data .", "dbdata" of "tar /dbdata". Any other is the volume as it is.
// Input that is empty, cut short or no such archive is an error of the kind "invalid". After an error the caller removes what is in dir.
// It stops with reason.DiskFull before it takes the node's reserve, or the space that running programs need.
func (vs *Service) Extract(ctx context.Context, dir string, r io.Reader) error {
	return extract(ctx, dir, r, snapshot.RoomGuard(vs.DiskOf(dir)))
}

// extract tells guard of all that it is about to write, and stops when that fails.
func extract(ctx context.Context, dir string, r io.Reader, guard io.Writer) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.Mkdir(unpacked, 0o700); err != nil {
		return err
	}
	if err := root.Chmod(unpacked, 0o755); err != nil { // that of a new volume, whatever the umask, for an archive that does not say
		return err
	}
	var found layout
	err = unpack(ctx, filepath.Join(dir, unpacked), r, guard, found.add)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errkind.Invalid("the archive is cut short: copy or make it again")
	}
	if err != nil {
		return err
	}
	data, err := found.volume(root)
	if err != nil {
		return err
	}
	if err := root.Rename(data, volumeData); err != nil {
		return err
	}
	return root.RemoveAll(unpacked) // the directories that led to it
}

func unpack(ctx context.Context, dir string, r io.Reader, guard io.Writer, each func(name string, h *tar.Header)) error {
	plain, err := decompress(bufio.NewReaderSize(r, 64<<10))
	if err != nil {
		return err
	}
	defer plain.Close()
	// A directory or a tiny file takes a whole block, which is much more than it takes of the archive.
	block := make([]byte, diskBlock)
	beforeEntry := func(name string, h *tar.Header) {
		_, _ = guard.Write(block) // If there is no room, the next read fails too.
		each(name, h)
	}
	// The guard counts unpacked bytes, since a megabyte of an archive may be a gigabyte of files.
	_, err = layer.Apply(ctx, dir, io.TeeReader(plain, guard), layer.Options{MaxEntries: math.MaxInt64, MaxBytes: math.MaxInt64, Holes: true, Files: true, Each: beforeEntry})
	if errors.Is(err, tar.ErrHeader) {
		return errkind.Invalid("the input is not a volume backup or another tar archive, or it is damaged")
	}
	return err
}

// decompress sets no bound on the ratio, as layer.Decompress does: the empty space in a database's files is far beyond it.
func decompress(r *bufio.Reader) (io.ReadCloser, error) {
	const tarBlock, tarMagicAt = 512, 257
	head, err := r.Peek(tarBlock)
	if err != nil && err != io.EOF {
		return nil, err
	}
	begins := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	var frame zstd.Header
	switch {
	case len(head) == 0:
		return nil, errkind.Invalid("the input is empty")
	case len(head) == tarBlock && bytes.HasPrefix(head[tarMagicAt:], []byte("ustar")): // its first name may begin like any of the others
	case begins("\x1f\x8b"):
		return gzip.NewReader(r)
	case begins("BZh"):
		return io.NopCloser(bzip2.NewReader(r)), nil
	case frame.Decode(head) == nil:
		z, err := zstd.NewReader(r)
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	case begins("\xfd7zXZ"):
		return nil, errkind.Invalid("the archive is compressed with xz: pass it through \"xz -dc\"")
	case len(head) < tarBlock:
		return nil, errkind.Invalid("the input is not a volume backup or another tar archive")
	}
	return io.NopCloser(r), nil
}

// layout finds the directory that an archive was made of.
type layout struct {
	top  string // empty before the first entry
	tool bool   // see toolRoot

	// appleDouble is the one file outside of top that may turn out to hold only the attributes of top.
	appleDouble string
}

func (l *layout) add(name string, h *tar.Header) {
	outside := l.top == "" || !strings.HasPrefix(name+"/", l.top+"/")
	mayBeAppleDouble := h.Typeflag == tar.TypeReg && strings.HasPrefix(path.Base(name), appleDoublePrefix)

	switch {
	case outside && mayBeAppleDouble && l.appleDouble == "":
		l.appleDouble = name
	case l.top == "" && h.Typeflag == tar.TypeDir:
		l.top, l.tool = name, h.Name == toolRoot
	case outside:
		l.top, l.tool = ".", false
	}
}

// volume returns the directory in root that has the volume's files.
func (l *layout) volume(root *os.Root) (string, error) {
	if l.appleDouble != "" && !isAppleDoubleOf(root, path.Join(unpacked, l.appleDouble), path.Join(unpacked, l.top)) {
		l.top = "."
		l.tool = false
	}

	if l.top == "" {
		return "", errkind.Invalid("the archive has no files")
	}
	top := path.Join(unpacked, l.top)
	st, err := root.Lstat(top)
	if err != nil || !st.IsDir() {
		return "", errkind.Invalid("the archive replaces its own directory %.200q: it is damaged", l.top)
	}
	if !l.tool {
		return top, nil
	}
	entries, err := fs.ReadDir(root.FS(), top)
	switch {
	case err != nil:
		return "", err
	case len(entries) == 0 || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !e.IsDir() }): // the volume itself was mounted there
		return top, nil
	case len(entries) > 1:
		return "", errkind.Invalid("the archive seems to have several volumes, such as %.200q and %.200q: unpack it, and restore \"tar -c -C DIRECTORY .\" of each",
			entries[0].Name(), entries[1].Name())
	}
	return path.Join(top, entries[0].Name()), nil
}
