// This file packs a bound path as the layer of an image. The same files give the same bytes in every checkout.

package stack

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"skein/manager/api/project"
	"skein/runtime/packed"
)

// maxRewrittenBytes bounds the files in which a preview's hosts are replaced. Each is held in memory for that.
const maxRewrittenBytes = 16 << 20

// errChanged says that a file is no longer as it was listed.
var errChanged = errors.New("it has changed during the deploy: deploy again when nothing writes to it")

// listing has the files of a bound path, in the order of their names, without their contents.
type listing struct {
	source  string // without links
	entries []listedFile
	bytes   int64
}

type listedFile struct {
	name       string // below the bound folder, with slashes; empty if the file itself is bound
	size       int64
	executable bool
	link       string // where it leads, from its own folder
}

// rewriteFunc returns what is uploaded in the place of a file's content. It takes the name below the bound folder.
type rewriteFunc func(name string, content []byte) []byte

// listFiles reads no content, so it is quick to refuse a path that is past the limits.
func listFiles(source string, skip skipFunc) (*listing, error) {
	source, err := filepath.EvalSymlinks(source)
	if err != nil {
		return nil, err
	}

	l := &listing{source: source}
	err = filepath.WalkDir(source, func(full string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		name := strings.TrimPrefix(filepath.ToSlash(full[len(source):]), "/")
		skipped := name != "" && skip(name)
		if skipped && entry.IsDir() {
			return filepath.SkipDir
		}
		if skipped || entry.IsDir() {
			return nil
		}
		return l.add(name, entry)
	})
	return l, err
}

func (l *listing) add(name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil {
		return err
	}

	f := listedFile{name: name}
	switch {
	case strings.Contains("/"+name, "/.wh."):
		return fmt.Errorf(`%s has a name that begins with ".wh.", which an image cannot hold. Rename or remove it`, l.pathOf(f))
	case info.Mode().IsRegular():
		f.size = info.Size()
		f.executable = info.Mode()&0o100 != 0
	case info.Mode()&fs.ModeSymlink != 0:
		if f.link, err = l.linkWithin(l.pathOf(f)); err != nil {
			return err
		}
	default:
		return errSpecialFile(l.pathOf(f))
	}

	l.entries = append(l.entries, f)
	l.bytes += f.size
	if len(l.entries) > packed.MaxFiles {
		return fmt.Errorf("it has more than %d files, the limit of one bind", packed.MaxFiles)
	}
	if l.bytes > packed.MaxBytes {
		return fmt.Errorf("it has more than %d GiB, the limit of one bind", packed.MaxBytes>>30)
	}
	return nil
}

func (l *listing) pathOf(f listedFile) string { return filepath.Join(l.source, f.name) }

// linkWithin returns the target of a link as a relative path, which holds wherever the folder is mounted.
func (l *listing) linkWithin(link string) (string, error) {
	real, err := filepath.EvalSymlinks(link)
	if err != nil || !project.Within(filepath.ToSlash(real), filepath.ToSlash(l.source)) {
		return "", errStrayLink(link)
	}

	target, err := filepath.Rel(filepath.Dir(link), real)
	return filepath.ToSlash(target), err
}

func (l *listing) isFile() bool { return len(l.entries) == 1 && l.entries[0].name == "" }

// looksLikeText is the function of that name for files that are not in memory. It stops at the first zero byte.
func (l *listing) looksLikeText() bool {
	for _, f := range l.entries {
		if f.link == "" && !isTextFile(l.pathOf(f)) {
			return false
		}
	}
	return l.bytes > 0
}

func isTextFile(name string) bool {
	file, err := os.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()

	buffer := make([]byte, 32<<10)
	for {
		n, err := file.Read(buffer)
		if bytes.IndexByte(buffer[:n], 0) >= 0 {
			return false
		}
		if err != nil {
			return err == io.EOF
		}
	}
}

// pack writes the layer, with the bound path at subpath. rewrite may be nil.
func (l *listing) pack(ctx context.Context, w io.Writer, subpath string, rewrite rewriteFunc) error {
	buffered := bufio.NewWriterSize(w, 256<<10)
	p := packer{archive: tar.NewWriter(buffered), folders: map[string]bool{".": true}, buffer: make([]byte, 256<<10), rewrite: rewrite}

	for _, f := range l.entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := p.add(f, l.pathOf(f), path.Join(subpath, f.name)); err != nil {
			return err
		}
	}

	if err := p.archive.Close(); err != nil {
		return err
	}
	return buffered.Flush()
}

// packer writes one layer.
type packer struct {
	archive *tar.Writer
	folders map[string]bool // that the archive has
	buffer  []byte
	rewrite rewriteFunc
}

func (p packer) writeHeader(h tar.Header) error {
	if err := p.addFolder(path.Dir(h.Name)); err != nil {
		return err
	}

	h.ModTime = time.Unix(0, 0) // Nodes put the time of unpacking in its place.
	return p.archive.WriteHeader(&h)
}

// addFolder is called for folders with files only. Git keeps no others, so they differ between checkouts.
func (p packer) addFolder(name string) error {
	if p.folders[name] {
		return nil
	}
	p.folders[name] = true
	return p.writeHeader(tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o755})
}

func (p packer) add(f listedFile, local, inLayer string) error {
	if f.link != "" {
		return p.writeHeader(tar.Header{Typeflag: tar.TypeSymlink, Name: inLayer, Linkname: f.link, Mode: 0o777})
	}

	file, err := os.Open(local)
	if err != nil {
		return err
	}
	defer file.Close()

	header := tar.Header{Typeflag: tar.TypeReg, Name: inLayer, Mode: 0o644, Size: f.size}
	if f.executable || runtime.GOOS == "windows" && isScript(file) {
		header.Mode = 0o755
	}

	content := io.LimitReader(file, f.size)
	if p.rewrite != nil && f.size <= maxRewrittenBytes {
		original, err := io.ReadAll(content)
		if err != nil {
			return err
		}
		rewritten := p.rewrite(f.name, original)
		content = bytes.NewReader(rewritten)
		header.Size = int64(len(rewritten))
	}

	if err := p.writeHeader(header); err != nil {
		return err
	}
	written, err := io.CopyBuffer(p.archive, content, p.buffer)
	if err != nil {
		return err
	}

	info, err := file.Stat()
	if err == nil && (written != header.Size || info.Size() != f.size) {
		return errChanged
	}
	return err
}

// isScript is for Windows, whose files have no modes.
func isScript(file *os.File) bool {
	start := make([]byte, 2)
	_, _ = file.ReadAt(start, 0) // A shorter file is none.
	return string(start) == "#!"
}
