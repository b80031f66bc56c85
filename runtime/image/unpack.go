package image

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/errdefs"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sys/unix"

	"skein/runtime/image/lazysnap"
	"skein/runtime/layer"
	"skein/runtime/packed"
)

// maxReserve is left free on the disk by unpacking, or a fiftieth of it when it is small.
const maxReserve = 256 << 20

// unpack extracts layer i of d over those below it, straight into the snapshot's directory: nothing is mounted. What a crash
// leaves is an unfinished snapshot that nothing refers to. load is nil unless the layer is from an archive.
func (s *store) unpack(ctx context.Context, d *details, i int, load *loadGuard, report func(Progress)) (err error) {
	id, chain, parent := shortID(d.layers[i].Digest), d.chain[i].String(), ""
	if i > 0 {
		parent = d.chain[i-1].String()
	}
	unlock, err := s.locks.lock(ctx, "unpack "+chain)
	if err != nil {
		return err
	}
	defer unlock()
	key := "unpack-" + strconv.FormatInt(time.Now().UnixNano(), 36) + "-" + chain
	// The label makes an existing layer ours by the lease, in the same transaction that finds it.
	mounts, err := s.snaps.Prepare(ctx, key, parent, snapshots.WithLabels(map[string]string{"containerd.io/snapshot.ref": chain}))
	if errdefs.IsAlreadyExists(err) {
		report(Progress{ID: id, Action: "Already exists"})
		return nil
	}
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = s.snaps.Remove(s.scope(context.WithoutCancel(ctx)), key) // unreferenced: the collector takes it otherwise
		}
	}()
	check := s.checkDisk
	if load != nil {
		check = load.check
		if err := load.admit(ctx, d.layers[i].Size); err != nil {
			return err
		}
	}
	select {
	case s.unpacking <- struct{}{}:
		defer func() { <-s.unpacking }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer collectSooner()()
	used, err := s.extract(ctx, d, i, mounts, check, report)
	if err != nil {
		return err
	}
	if err := s.snaps.Commit(lazysnap.WithUsage(ctx, snapshots.Usage{Size: used.Bytes, Inodes: used.Inodes}), chain, key); err != nil {
		return err
	}
	report(Progress{ID: id, Action: "Pull complete"})
	return nil
}

func (s *store) extract(ctx context.Context, d *details, i int, mounts []mount.Mount, check func() error, report func(Progress)) (layer.Usage, error) {
	upper, lowers, err := directories(mounts)
	if err != nil {
		return layer.Usage{}, err
	}
	l := d.layers[i]
	ra, err := s.content.ReaderAt(ctx, ocispec.Descriptor{Digest: l.Digest, Size: l.Size})
	if err != nil {
		return layer.Usage{}, err
	}
	defer ra.Close()
	in := &progressReader{r: content.NewReader(ra), total: l.Size, id: shortID(l.Digest), report: report}
	z, err := layer.DecompressUnchecked(in)
	if err != nil {
		return layer.Usage{}, err
	}
	defer z.Close()

	options := layer.Options{Lowers: lowers, Check: check, Measure: true}
	if d.config.Config.Labels[packed.LabelStack] != "" {
		// Web servers make ETag and Last-Modified of a file's time. With a fixed one, browsers would never fetch an edited file.
		now := time.Now()
		options.Each = func(_ string, h *tar.Header) { h.ModTime = now }
	}

	res, err := layer.Apply(ctx, upper, z, options)
	if err != nil {
		return layer.Usage{}, diskError(s.root, err)
	}
	if want := d.config.RootFS.DiffIDs[i]; res.DiffID != want {
		return layer.Usage{}, kind(errdefs.ErrDataLoss, "unpacks to %s, the config says %s", res.DiffID, want)
	}
	return res.Usage, nil
}

// directories finds in a snapshot's mounts where its own files and those of its parents are.
func directories(mounts []mount.Mount) (upper string, lowers []string, err error) {
	if len(mounts) != 1 {
		return "", nil, kind(errdefs.ErrInternal, "snapshot has %d mounts, want 1", len(mounts))
	}
	m := mounts[0]
	if m.Type == "bind" {
		return m.Source, nil, nil
	}
	for _, o := range m.Options {
		if v, ok := strings.CutPrefix(o, "upperdir="); ok {
			upper = v
		}
		if v, ok := strings.CutPrefix(o, "lowerdir="); ok {
			lowers = strings.Split(v, ":")
		}
	}
	if m.Type != "overlay" || upper == "" {
		return "", nil, kind(errdefs.ErrInternal, "snapshot is a %s mount", m.Type)
	}
	return upper, lowers, nil
}

// checkDisk stops unpacking before the disk is full: the databases beside it need room too.
func (s *store) checkDisk() error {
	var st unix.Statfs_t
	if err := unix.Statfs(s.root, &st); err != nil {
		return err
	}
	total, free := int64(st.Blocks)*st.Bsize, int64(st.Bavail)*st.Bsize
	if free < min(maxReserve, total/50) || (st.Files > 0 && st.Ffree < 64) {
		return fmt.Errorf("%d MiB free: %w", free>>20, unix.ENOSPC)
	}
	return nil
}

type progressReader struct {
	r        io.Reader
	n, total int64
	id       string
	last     time.Time
	report   func(Progress)
}

func (p *progressReader) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	p.n += int64(n)
	if now := time.Now(); now.Sub(p.last) >= progressEvery {
		p.last = now
		p.report(Progress{ID: p.id, Action: "Extracting", Current: p.n, Total: p.total})
	}
	return n, err
}
