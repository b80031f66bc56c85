package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/packed"
)

// Exchange is another source of blobs than their registry: other nodes.
type Exchange interface {
	// Fetch returns nil once blob d of an image is in the content store and claimed by ctx's lease. It takes the blob from another node, or
	// calls upstream, which fetches it from the registry and reports how many bytes have been written. Of d only the digest may be known.
	Fetch(ctx context.Context, image digest.Digest, d ocispec.Descriptor, report func(int64), upstream Upstream) error
}

// Upstream fetches one blob from its registry. report may be nil.
type Upstream = func(report func(int64)) error

// share gets one blob, one caller at a time.
func (s *store) share(ctx context.Context, image digest.Digest, d ocispec.Descriptor, report func(int64), upstream Upstream) error {
	unlock, err := s.locks.lock(ctx, "blob "+d.Digest.String())
	if err != nil {
		return err
	}
	defer unlock()
	if s.exchange == nil || image == "" {
		return upstream(report)
	}
	return s.exchange.Fetch(ctx, image, d, report, upstream)
}

// locate finds out what a reference means and where its blobs come from. The registry need not answer for an image that is asked for by
// digest and that another node has.
func (s *store) locate(ctx context.Context, named reference.Named, o PullOptions) (source, ocispec.Descriptor, error) {
	connect := func() (source, ocispec.Descriptor, error) {
		if reference.Domain(named) == packed.Host {
			return source{}, ocispec.Descriptor{}, kind(errdefs.ErrFailedPrecondition, "these are uploaded project files, which a deploy from the project's folder sends again")
		}
		if o.PeersOnly {
			return source{}, ocispec.Descriptor{}, kind(errdefs.ErrFailedPrecondition, "the registry is not asked for a copy")
		}
		return s.connect(ctx, named, o.Auth)
	}

	digested, ok := named.(reference.Digested)
	if !ok || s.exchange == nil {
		src, target, err := connect()
		src.image = target.Digest
		return src, target, err
	}
	image := digested.Digest()
	late := &lateFetcher{connect: sync.OnceValues(func() (registered, error) {
		src, target, err := connect()
		return registered{src, target}, err
	})}
	err := s.share(ctx, image, ocispec.Descriptor{Digest: image}, nil, func(report func(int64)) error {
		r, err := late.connect()
		if err != nil {
			return err
		}
		return s.download(ctx, r.source, r.target, report)
	})
	if err != nil {
		return source{}, ocispec.Descriptor{}, err
	}
	target, err := s.target(ctx, image)
	return source{host: reference.Domain(named), repository: reference.Path(named), image: image, fetcher: late}, target, err
}

// registered is what a registry says of a reference.
type registered struct {
	source source
	target ocispec.Descriptor
}

// lateFetcher speaks to the registry only when something must come from there.
type lateFetcher struct{ connect func() (registered, error) }

// Fetch implements remotes.Fetcher.
func (l *lateFetcher) Fetch(ctx context.Context, d ocispec.Descriptor) (io.ReadCloser, error) {
	r, err := l.connect()
	if err != nil {
		return nil, err
	}
	return r.source.fetcher.Fetch(ctx, d)
}

// target describes a stored manifest or index of which only the digest was known.
func (s *store) target(ctx context.Context, image digest.Digest) (ocispec.Descriptor, error) {
	info, err := s.content.Info(ctx, image)
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	d := ocispec.Descriptor{Digest: image, Size: info.Size}
	b, err := s.document(ctx, d)
	if err != nil {
		return d, err
	}
	var e envelope
	if err := json.Unmarshal(b, &e); err != nil {
		return d, kind(errdefs.ErrInvalidArgument, "manifest %s: %v", image, err)
	}
	switch {
	case e.MediaType != "":
		d.MediaType = e.MediaType
	case e.Manifests != nil:
		d.MediaType = ocispec.MediaTypeImageIndex
	default:
		d.MediaType = ocispec.MediaTypeImageManifest
	}
	return d, nil
}

// fetchRef names the download of a blob.
func fetchRef(d digest.Digest) string { return "fetch-" + d.String() }

// Arriving opens the file of a blob that is being fetched into a Store that Open made. The file grows while it arrives and stays readable
// when the blob is whole. Nothing in it is verified yet.
func Arriving(s Store, d digest.Digest) (*os.File, error) {
	o, ok := s.(*store)
	if !ok {
		return nil, fmt.Errorf("image store of type %T has no downloads", s)
	}
	dir := filepath.Join(o.root, "content", "ingest")
	all, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, e := range all {
		// containerd puts its namespace before the name.
		ref, err := os.ReadFile(filepath.Join(dir, e.Name(), "ref"))
		if err == nil && strings.HasSuffix(string(ref), "/"+fetchRef(d)) {
			return os.Open(filepath.Join(dir, e.Name(), "data"))
		}
	}
	return nil, kind(errdefs.ErrNotFound, "blob %s is not being fetched", d)
}
