package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/backoff"
)

const (
	resolveAttempts = 3  // a registry that is down is told soon
	fetchAttempts   = 5  // in a row without a byte
	fetchRounds     = 50 // in all
	firstDelay      = 300 * time.Millisecond
	maxDelay        = 7500 * time.Millisecond
	stallAfter      = 60 * time.Second // without a byte
)

// retry calls f until it succeeds, fails for good, or has failed attempts times in a row without progress.
func retry(ctx context.Context, attempts int, f func() (progress bool, err error)) error {
	pauses := backoff.Doubling{First: firstDelay, Max: maxDelay, Jitter: 2.0 / 3}
	for failed, rounds := 0, 1; ; rounds++ {
		progress, err := f()
		if err == nil || ctx.Err() != nil || !temporary(err) {
			return err
		}
		failed++
		if progress {
			failed = 1
			pauses.Reset()
		}
		if failed >= attempts || rounds >= fetchRounds {
			return err
		}
		if backoff.Sleep(ctx, pauses.Next()) != nil {
			return err
		}
	}
}

// source is where blobs come from. A nil fetcher means that all are here already, as after Load.
type source struct {
	host       string
	repository string // path in the registry
	fetcher    remotes.Fetcher
	image      digest.Digest // as it was asked for; empty: blobs are not shared with other nodes
	load       *loadGuard    // set if the blobs are from an archive
}

// connect resolves a reference at its registry.
func (s *store) connect(ctx context.Context, named reference.Named, a *Auth) (source, ocispec.Descriptor, error) {
	src := source{host: reference.Domain(named), repository: reference.Path(named)}
	r := s.web.resolver(named, a)
	var desc ocispec.Descriptor
	var name string
	err := retry(ctx, resolveAttempts, func() (_ bool, err error) {
		name, desc, err = r.Resolve(ctx, recordName(named))
		return false, err
	})
	if err != nil {
		return src, desc, explainResolve(src.host, err)
	}
	src.fetcher, err = r.Fetcher(ctx, name)
	return src, desc, err
}

// fetch makes sure that a blob is in the content store and claimed by the context's lease.
func (s *store) fetch(ctx context.Context, src source, d ocispec.Descriptor, report func(int64)) error {
	if err := d.Digest.Validate(); err != nil {
		return kind(errdefs.ErrInvalidArgument, "digest %.100q: %v", d.Digest, err)
	}
	if d.Size < 0 {
		return kind(errdefs.ErrInvalidArgument, "blob %s has a negative size", d.Digest)
	}
	// Only the registry that was asked, never an address from a manifest; and bytes only as a blob.
	d.URLs, d.Data = nil, nil
	return s.share(ctx, src.image, d, report, func(report func(int64)) error { return s.download(ctx, src, d, report) })
}

// download gets a blob from where src says.
func (s *store) download(ctx context.Context, src source, d ocispec.Descriptor, report func(int64)) error {
	err := retry(ctx, fetchAttempts, func() (bool, error) { return s.fetchOnce(ctx, src, d, report) })
	if err == nil || src.fetcher == nil {
		return err
	}
	return fmt.Errorf("blob %s: %w", d.Digest, explain(src.host, err))
}

func (s *store) fetchOnce(ctx context.Context, src source, d ocispec.Descriptor, report func(int64)) (progress bool, err error) {
	ref := fetchRef(d.Digest)
	w, err := s.content.Writer(ctx, content.WithRef(ref), content.WithDescriptor(d))
	if errdefs.IsAlreadyExists(err) {
		return false, s.known(ctx, src, d)
	}
	if err != nil {
		return false, err
	}
	defer w.Close()
	if src.fetcher == nil {
		return false, kind(errdefs.ErrNotFound, "blob %s is missing", d.Digest)
	}
	st, err := w.Status()
	if err != nil {
		return false, err
	}
	if st.Offset > d.Size {
		st.Offset = 0
		if err := w.Truncate(0); err != nil {
			return false, err
		}
	}
	if st.Offset < d.Size || d.Size == 0 {
		n, err := s.copyBlob(ctx, src, w, d, st.Offset, report)
		if err != nil {
			return n > 0, err
		}
	}
	if err := w.Commit(ctx, d.Size, d.Digest, src.noted()...); err != nil && !errdefs.IsAlreadyExists(err) {
		// What is here is not what was asked for: never resume from it.
		w.Close()
		_ = s.content.Abort(ctx, ref) // the error below counts; the collector takes what stays
		if errdefs.IsFailedPrecondition(err) {
			return false, wrongBytes(src.host, w.Digest())
		}
		return false, err
	}
	return true, nil
}

func wrongBytes(host string, got digest.Digest) error {
	return kind(errdefs.ErrDataLoss, "registry %s served wrong bytes, whose digest is %s: pull again; if that does not help, the registry or a proxy on the way is damaged", host, got)
}

// isOverlong reports whether a read from containerd's fetcher has failed because the body is longer than its descriptor says.
func isOverlong(readErr error) bool { return errdefs.IsFailedPrecondition(readErr) }

func tooManyBytes(host string, d ocispec.Descriptor) error {
	return kind(errdefs.ErrDataLoss, "registry %s sends more than the %d bytes of %s", host, d.Size, d.Digest)
}

// noted are the options that note where a blob is from, so that a push to the same registry need not send it.
func (src source) noted() []content.Opt {
	if src.repository == "" {
		return nil
	}
	return []content.Opt{content.WithLabels(map[string]string{SourceLabel(src.host): src.repository})}
}

// known checks a blob that is here already, and notes that this repository has it too.
func (s *store) known(ctx context.Context, src source, d ocispec.Descriptor) error {
	info, err := s.content.Info(ctx, d.Digest)
	if err != nil {
		return err
	}
	if info.Size != d.Size {
		return kind(errdefs.ErrInvalidArgument, "blob %s has %d bytes, the manifest says %d", d.Digest, info.Size, d.Size)
	}
	if src.repository == "" {
		return nil
	}
	key := SourceLabel(src.host)
	if list := WithSource(info.Labels[key], src.repository); list != info.Labels[key] {
		return s.label(ctx, d.Digest, map[string]string{key: list})
	}
	return nil
}

// copyBlob appends the rest of a blob to w, and reads at most one byte more than it may have.
func (s *store) copyBlob(ctx context.Context, src source, w content.Writer, d ocispec.Descriptor, offset int64, report func(int64)) (int64, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	rc, err := src.fetcher.Fetch(ctx, d)
	if err != nil {
		return 0, err
	}
	defer rc.Close()
	if offset > 0 {
		seeker, ok := rc.(io.Seeker)
		if !ok {
			return 0, kind(errdefs.ErrNotImplemented, "cannot resume %s", d.Digest)
		}
		if _, err := seeker.Seek(offset, io.SeekStart); err != nil {
			return 0, err
		}
	}
	watch := time.AfterFunc(stallAfter, func() { cancel(errStalled) })
	defer watch.Stop()
	in := io.LimitReader(rc, d.Size-offset+1)
	buf := make([]byte, 256<<10)
	for at := offset; ; {
		n, err := in.Read(buf)
		watch.Reset(stallAfter)
		at += int64(n)
		if at > d.Size || isOverlong(err) {
			return at - offset, tooManyBytes(src.host, d)
		}
		if n > 0 {
			if _, e := w.Write(buf[:n]); e != nil {
				return at - offset, e
			}
			if report != nil {
				report(at)
			}
		}
		if err == io.EOF && at < d.Size {
			err = io.ErrUnexpectedEOF
		}
		if err == io.EOF {
			return at - offset, nil
		}
		if err != nil {
			if cause := context.Cause(ctx); errors.Is(cause, errStalled) {
				err = cause
			}
			return at - offset, err
		}
	}
}
