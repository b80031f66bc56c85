package image

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
)

// How long a registry may take until its answer begins, once it has the whole request.
const (
	documentTime = 60 * time.Second
	blobTime     = 10 * time.Minute // a cache may fetch the whole blob first, and a registry copy it after an upload
)

var errSilent = errors.New("no answer")

// answer sends r and waits for the beginning of the answer, but not for ever.
func (w *web) answer(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	limit := documentTime
	if isBlobPath(r.URL.Path) {
		limit = blobTime
	}
	c := &clock{limit: limit, expired: func() { cancel(errSilent) }}
	resp, err := w.send(r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { c.start() }})))
	c.stop()
	if err != nil {
		if errors.Is(context.Cause(ctx), errSilent) {
			err = kind(errdefs.ErrUnavailable, "%w within %s", errSilent, limit)
		}
		cancel(nil)
		return nil, err
	}
	resp.Body = &endingBody{resp.Body, cancel}
	if isManifestPath(r.URL.Path) {
		resp.Body = &boundedBody{ReadCloser: resp.Body, left: maxDocument}
	}
	return resp, nil
}

// clock is a timer that may be started from another goroutine after it was stopped: then it stays so.
type clock struct {
	limit   time.Duration
	expired func()

	mu      sync.Mutex
	timer   *time.Timer
	stopped bool
}

func (c *clock) start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	c.timer = time.AfterFunc(c.limit, c.expired)
}

func (c *clock) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped = true; c.timer != nil {
		c.timer.Stop()
	}
}

// endingBody ends the request's context when the answer has been read.
type endingBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (b *endingBody) Close() error {
	err := b.ReadCloser.Close()
	b.cancel(nil)
	return err
}

// boundedBody fails where a longer body than a document may have begins.
type boundedBody struct {
	io.ReadCloser
	left int64
}

func (b *boundedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.left -= int64(n); b.left < 0 {
		return 0, kind(errdefs.ErrInvalidArgument, "registry sends a longer document than is allowed")
	}
	return n, err
}

// isManifestPath looks at the last part but one: repositories may have parts called "manifests", too.
func isManifestPath(path string) bool {
	parent, _, _ := strings.CutLast(path, "/")
	return strings.HasSuffix(parent, "/manifests")
}

func isBlobPath(path string) bool {
	parent, _, _ := strings.CutLast(path, "/")
	return strings.HasSuffix(parent, "/blobs") || strings.Contains(path, "/blobs/uploads/")
}
