// Package layer turns one image layer (a tar stream from anywhere) into the upper directory of an overlay, and such a directory into a layer.
//
// It mounts nothing: a layer is extracted alone into its own directory, whiteouts become overlay's device nodes and attributes, and parents
// that the archive does not mention take their attributes from the layers below. The archive is hostile: every path is walked by
// handle inside the directory, no entry can be written, linked or removed outside of it, and entries, bytes and names are bounded.
// The directory must not be reachable by anybody else while Apply runs. Used by runtime/image, and for the backups of volumes.
package layer

import (
	"archive/tar"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"
)

// Bounds of one layer. An archive beyond them is refused as invalid.
const (
	DefaultMaxEntries = 2_000_000 // the largest images known have a few hundred thousand files
	DefaultMaxBytes   = 128 << 30
	maxPath           = 4096
	maxRatio          = 2000     // uncompressed : compressed, checked beyond ratioFloor; gzip cannot exceed 1032
	ratioFloor        = 1 << 30  // small layers may be all zeros
	checkEvery        = 64 << 20 // bytes between two calls of Options.Check
)

// Options of one Apply.
type Options struct {
	// Lowers are the directories of the layers below, topmost first.
	Lowers []string
	// MaxEntries and MaxBytes bound the archive; 0 means the defaults.
	MaxEntries, MaxBytes int64
	// Check, when set, is called every 64 MiB; its error ends the extraction. It is where the caller watches the disk.
	Check func() error
	// Holes leaves out of files what is zero, so that sparse ones take no more of the disk than they did.
	Holes bool
	// Measure asks for Result.Usage. The directory must be empty.
	Measure bool
	// Files says that the archive is no layer, and that no digest vouches for it: names of whiteouts are ordinary ones, and it must end with
	// its end mark.
	Files bool
	// Each, when set, is called before an entry is extracted, with its clean name: "." or "etc/hosts".
	Each func(name string, h *tar.Header)
}

// Result tells what was read.
type Result struct {
	DiffID  digest.Digest // of the uncompressed archive
	Bytes   int64         // of the uncompressed archive
	Entries int64
	Usage   Usage // of the directory, with Options.Measure
}

// Apply extracts the uncompressed archive r into the directory dst, which should be empty but for what an earlier Apply left there.
func Apply(ctx context.Context, dst string, r io.Reader, o Options) (Result, error) {
	o.MaxEntries = cmp.Or(o.MaxEntries, DefaultMaxEntries)
	o.MaxBytes = cmp.Or(o.MaxBytes, DefaultMaxBytes)
	root, err := unix.Open(dst, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return Result{}, fmt.Errorf("open layer directory %s: %w", dst, err)
	}
	defer unix.Close(root)
	low, err := openLowers(o.Lowers)
	if err != nil {
		return Result{}, err
	}
	defer low.close()

	digester := digest.Canonical.Digester()
	in := &meter{ctx: ctx, r: io.TeeReader(r, digester.Hash()), max: o.MaxBytes, check: o.Check}
	x := &extractor{root: root, lowers: low, dirs: map[string]int{}, buf: make([]byte, 128<<10), holes: o.Holes, written: &meter{ctx: ctx, max: o.MaxBytes, check: o.Check}}
	x.plain, x.each = o.Files, o.Each
	defer x.forget("")
	if err := x.adoptRoot(); err != nil {
		return Result{}, err
	}
	archive, rest := io.Reader(in), io.Discard
	if o.Files {
		archive, rest = unended{in}, padding{}
	}
	n, err := x.all(tar.NewReader(archive), o.MaxEntries)
	if err != nil {
		return Result{}, err
	}
	// The digest covers what follows the archive's end too.
	if _, err := io.Copy(rest, in); err != nil {
		return Result{}, err
	}
	res := Result{DiffID: digester.Digest(), Bytes: in.n, Entries: n}
	if o.Measure {
		res.Usage, err = x.files.total(ctx, dst)
	}
	return res, err
}

// IsSparse tells a file that is larger than what is in the archive: a few bytes may claim to be petabytes.
func IsSparse(h *tar.Header) bool {
	for k := range h.PAXRecords {
		if strings.HasPrefix(k, "GNU.sparse.") {
			return true
		}
	}
	return h.Typeflag == tar.TypeGNUSparse
}

// meter bounds and watches a stream.
type meter struct {
	ctx     context.Context
	r       io.Reader
	n, next int64
	max     int64
	check   func() error
}

func (m *meter) Read(p []byte) (int, error) {
	n, err := m.r.Read(p)
	if e := m.add(int64(n)); e != nil {
		return n, e
	}
	return n, err
}

func (m *meter) add(n int64) error {
	m.n += n
	if m.n > m.max {
		return fmt.Errorf("layer has more than %d bytes: %w", m.max, errdefs.ErrInvalidArgument)
	}
	if m.n < m.next {
		return nil
	}
	m.next = m.n + checkEvery
	if err := m.ctx.Err(); err != nil {
		return err
	}
	if m.check != nil {
		return m.check()
	}
	return nil
}
