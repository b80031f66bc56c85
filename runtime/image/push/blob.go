package push

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/errkind"
	"skein/runtime/image"
)

const (
	stallAfter    = 60 * time.Second // without a byte taken by the registry
	progressEvery = 100 * time.Millisecond
)

var errStalled = errors.New("the registry takes no data")

// request asks the registry without sending anything.
func (p *pusher) request(ctx context.Context, method string, u *url.URL, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, u.String(), nil)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	return p.remote.Do(req)
}

func (p *pusher) url(path string) *url.URL { return p.remote.URL(p.repository + "/" + path) }

// has asks whether the registry has a manifest or blob in this repository.
func (p *pusher) has(ctx context.Context, d ocispec.Descriptor) (has bool, err error) {
	path, header := "blobs/", http.Header{}
	if isManifest(d) {
		path, header = "manifests/", http.Header{"Accept": {d.MediaType}}
	}
	err = p.remote.Retry(ctx, func() (bool, error) {
		resp, err := p.request(ctx, http.MethodHead, p.url(path+d.Digest.String()), header)
		if err != nil {
			return false, err
		}
		switch resp.StatusCode {
		case http.StatusOK:
			has = true
		case http.StatusNotFound, http.StatusMethodNotAllowed: // some registries have no HEAD
		default:
			return false, image.Unexpected(resp)
		}
		return true, resp.Body.Close()
	})
	return has, err
}

// upload is one blob on its way.
type upload struct {
	*pusher
	blob ocispec.Descriptor
	// at is where the next part goes, by the answer from; nil before the upload began.
	at      *url.URL
	from    *http.Response
	offset  int64
	broken  bool // the last part may have arrived in part
	resumed bool // it was continued after a break
}

// sendBlob brings one blob into the repository.
func (p *pusher) sendBlob(ctx context.Context, d ocispec.Descriptor) error {
	has, err := p.has(ctx, d)
	if err != nil {
		return err
	}
	if has {
		p.report.blob(d, "Layer already exists", 0)
		return nil
	}
	u := &upload{pusher: p, blob: d}
	mounted := ""
	err = p.remote.Retry(ctx, func() (progress bool, err error) {
		before := u.offset
		mounted, err = u.once(ctx)
		return u.offset > before, err
	})
	if err != nil {
		return fmt.Errorf("blob %s: %w", d.Digest, err)
	}
	if mounted != "" {
		p.report.blob(d, "Mounted from "+mounted, 0)
	} else {
		p.report.blob(d, "Pushed", 0)
	}
	return nil
}

// once begins or continues the upload and ends it.
func (u *upload) once(ctx context.Context) (mounted string, err error) {
	if u.at != nil && u.broken {
		if err := u.resume(ctx); err != nil {
			return "", err
		}
	}
	if u.at == nil {
		if mounted, err = u.begin(ctx); err != nil || mounted != "" {
			return mounted, err
		}
	}
	if u.offset < u.blob.Size {
		if err := u.send(ctx); err != nil {
			return "", err
		}
	}
	return "", u.finish(ctx)
}

// begin opens an upload, or finds the blob in another repository of the registry.
func (u *upload) begin(ctx context.Context) (mounted string, err error) {
	to := u.url("blobs/uploads/")
	var resp *http.Response
	if other := u.mountable(ctx); other != "" {
		with := *to
		with.RawQuery = url.Values{"mount": {u.blob.Digest.String()}, "from": {other}}.Encode()
		resp, err = u.request(docker.ContextWithAppendPullRepositoryScope(ctx, other), http.MethodPost, &with, nil)
		if err == nil && resp.StatusCode == http.StatusCreated {
			return other, resp.Body.Close()
		}
		if err == nil && resp.StatusCode != http.StatusAccepted { // we may not read there: send it
			resp.Body.Close()
			resp = nil
		}
	}
	if resp == nil {
		if resp, err = u.request(ctx, http.MethodPost, to, nil); err != nil {
			return "", err
		}
	}
	if resp.StatusCode != http.StatusAccepted {
		return "", image.Unexpected(resp)
	}
	u.offset = 0
	return "", u.next(resp)
}

// next notes where the registry wants the next request.
func (u *upload) next(resp *http.Response) error {
	defer resp.Body.Close()
	at, err := u.remote.Follow(resp, resp.Header.Get("Location"))
	if err != nil {
		return err
	}
	u.at, u.from, u.broken = at, resp, false
	return nil
}

// mountable is a repository of this registry that has the blob, as far as we know: the nearest by name, and of those the last noted. The
// label knows no ports, so that it may be one of another registry on the same host; then the blob is sent.
func (u *upload) mountable(ctx context.Context) string {
	info, err := u.Content.Info(ctx, u.blob.Digest)
	if err != nil {
		return "" // whatever is wrong shows when the blob is read
	}
	best, common := "", -1
	for _, r := range strings.Split(info.Labels[u.source], ",") {
		if r == "" || r == u.repository {
			continue
		}
		if n := commonParts(r, u.repository); n >= common {
			best, common = r, n
		}
	}
	return best
}

func commonParts(a, b string) int {
	x, y := strings.Split(a, "/"), strings.Split(b, "/")
	n := 0
	for n < len(x) && n < len(y) && x[n] == y[n] {
		n++
	}
	return n
}

// resume asks how much has arrived. A registry that has forgotten the upload gets a new one.
func (u *upload) resume(ctx context.Context) error {
	resp, err := u.part(ctx, http.MethodGet, u.at, nil, 0)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusNoContent && resp.StatusCode != http.StatusAccepted {
		resp.Body.Close()
		u.at = nil
		return nil
	}
	n, ok := received(resp.Header.Get("Range"))
	if !ok || n > u.blob.Size {
		resp.Body.Close()
		u.at = nil
		return nil
	}
	u.offset, u.resumed = n, true
	if resp.Header.Get("Location") == "" {
		u.broken = false
		return resp.Body.Close()
	}
	return u.next(resp)
}

// received reads "0-99", which is 100 bytes. Registries answer "0-0" for one byte and for none: that is no place to go on from.
func received(r string) (int64, bool) {
	from, to, ok := strings.Cut(strings.TrimPrefix(r, "bytes="), "-")
	n, err := strconv.ParseInt(to, 10, 64)
	return n + 1, ok && from == "0" && err == nil && n > 0
}

// send sends what the registry does not have yet.
func (u *upload) send(ctx context.Context) error {
	header := http.Header{"Content-Type": {"application/octet-stream"}}
	if u.offset > 0 {
		header.Set("Content-Range", fmt.Sprintf("%d-%d", u.offset, u.blob.Size-1))
	}
	u.broken = true
	resp, err := u.part(ctx, http.MethodPatch, u.at, header, u.blob.Size-u.offset)
	if err != nil {
		return err
	}
	switch resp.StatusCode {
	case http.StatusAccepted, http.StatusNoContent, http.StatusCreated:
		u.offset = u.blob.Size
		return u.next(resp)
	case http.StatusNotFound, http.StatusRequestedRangeNotSatisfiable:
		// It has another idea of what has arrived. Once more, as after a broken connection.
		err := image.Unexpected(resp)
		return fmt.Errorf("%w: %w", err, io.ErrUnexpectedEOF)
	}
	return image.Unexpected(resp)
}

// finish has the registry check the digest and keep the blob.
func (u *upload) finish(ctx context.Context) error {
	to := *u.at
	q := to.Query()
	q.Set("digest", u.blob.Digest.String())
	to.RawQuery = q.Encode()
	u.broken = true
	resp, err := u.part(ctx, http.MethodPut, &to, http.Header{"Content-Type": {"application/octet-stream"}}, 0)
	if err != nil {
		return err
	}
	if resp.StatusCode == http.StatusCreated || resp.StatusCode == http.StatusNoContent || resp.StatusCode == http.StatusOK {
		return resp.Body.Close()
	}
	err = image.Unexpected(resp)
	if resp.StatusCode == http.StatusBadRequest && u.resumed { // the parts do not fit together: send all of it anew
		u.at, u.offset, u.resumed = nil, 0, false
		return fmt.Errorf("%w: %w", err, io.ErrUnexpectedEOF)
	}
	return err
}

// part sends one request of the upload, with size bytes of the blob from the offset on.
func (u *upload) part(ctx context.Context, method string, to *url.URL, header http.Header, size int64) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	req, err := http.NewRequestWithContext(ctx, method, to.String(), nil)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	maps.Copy(req.Header, header)
	req.Response = u.from // the rules on redirects hold when the registry sends us elsewhere
	if size > 0 {
		req.ContentLength = size
		req.GetBody = func() (io.ReadCloser, error) { return u.open(ctx, cancel) }
	} else if method != http.MethodGet {
		req.Body, req.ContentLength = http.NoBody, 0
	}
	resp, err := u.remote.Do(req)
	if err != nil {
		if cause := context.Cause(ctx); errors.Is(cause, errStalled) {
			err = fmt.Errorf("%w: %w", cause, io.ErrUnexpectedEOF) // which is tried again
		}
		cancel(nil)
		return nil, err
	}
	resp.Body = &closer{resp.Body, cancel}
	return resp, nil
}

// closer ends a request's context with its answer.
type closer struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (c *closer) Close() error {
	err := c.ReadCloser.Close()
	c.cancel(nil)
	return err
}

// body is the rest of a blob on its way out.
type body struct {
	io.Reader
	at    content.ReaderAt
	u     *upload
	sent  int64
	told  time.Time
	stall *time.Timer
}

func (u *upload) open(ctx context.Context, cancel context.CancelCauseFunc) (io.ReadCloser, error) {
	ra, err := u.Content.ReaderAt(ctx, u.blob)
	if err != nil {
		return nil, err
	}
	b := &body{Reader: io.NewSectionReader(ra, u.offset, u.blob.Size-u.offset), at: ra, u: u, sent: u.offset}
	b.stall = time.AfterFunc(stallAfter, func() { cancel(errStalled) })
	return b, nil
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if b.sent += int64(n); err != nil || b.sent == b.u.blob.Size {
		b.stall.Stop() // what comes now is the registry's work
	} else {
		b.stall.Reset(stallAfter)
	}
	if now := time.Now(); now.Sub(b.told) >= progressEvery || b.sent == b.u.blob.Size {
		b.told = now
		b.u.report.blob(b.u.blob, "Pushing", b.sent)
	}
	return n, err
}

func (b *body) Close() error {
	b.stall.Stop()
	return b.at.Close()
}

// sendManifest puts a manifest under its digest or a tag.
func (p *pusher) sendManifest(ctx context.Context, d ocispec.Descriptor, name string) error {
	b, err := content.ReadBlob(ctx, p.Content, ocispec.Descriptor{Digest: d.Digest, Size: d.Size})
	if err != nil {
		return fmt.Errorf("manifest %s: %w", d.Digest, err)
	}
	err = p.remote.Retry(ctx, func() (bool, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, p.url("manifests/"+name).String(), strings.NewReader(string(b)))
		if err != nil {
			return false, err
		}
		req.Header.Set("Content-Type", d.MediaType)
		resp, err := p.remote.Do(req)
		if err != nil {
			return false, err
		}
		if resp.StatusCode != http.StatusCreated && resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusAccepted && resp.StatusCode != http.StatusNoContent {
			return false, image.Unexpected(resp)
		}
		if got := digest.Digest(resp.Header.Get("Docker-Content-Digest")); got != "" && got != d.Digest {
			resp.Body.Close()
			return false, errkind.DataLoss("registry %s made %s of it", p.remote.Name, got)
		}
		p.warnings = warnings(resp.Header)
		return true, resp.Body.Close()
	})
	if err != nil {
		return fmt.Errorf("manifest %s: %w", d.Digest, err)
	}
	return nil
}

// remember notes that the repository has the blobs, so that the next push to this registry mounts them.
func (p *pusher) remember(ctx context.Context, blobs []ocispec.Descriptor) {
	for _, b := range blobs {
		info, err := p.Content.Info(ctx, b.Digest)
		if err != nil {
			continue
		}
		value := image.WithSource(info.Labels[p.source], p.repository)
		if value == info.Labels[p.source] {
			continue
		}
		// Without it the next push sends more than it must: no reason to fail this one.
		_, _ = p.Content.Update(ctx, content.Info{Digest: b.Digest, Labels: map[string]string{p.source: value}}, "labels."+p.source)
	}
}
