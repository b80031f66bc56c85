package destination

import (
	"io"
	"net/http"
	"sync"
)

// releasing is a transport that reads no more of a request's body once it has returned. Go's may go on after an early refusal, while minio
// rewinds the same reader for its next try.
type releasing struct {
	http.RoundTripper
	meter func(io.Reader) io.Reader // may be nil
}

// RoundTrip implements http.RoundTripper.
func (t releasing) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body == nil || req.Body == http.NoBody {
		return t.RoundTripper.RoundTrip(req)
	}
	body := &lentBody{ReadCloser: req.Body}
	defer body.release()
	req = req.Clone(req.Context())
	req.Body = body
	if t.meter != nil {
		// The meter may sleep, so it stands outside of the body's lock.
		req.Body = struct {
			io.Reader
			io.Closer
		}{t.meter(body), body}
	}
	return t.RoundTripper.RoundTrip(req)
}

// lentBody is in memory: a Read does not hold up release.
type lentBody struct {
	io.ReadCloser
	mu       sync.Mutex
	released bool
}

// Read implements io.Reader.
func (b *lentBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.released {
		return 0, io.EOF
	}
	return b.ReadCloser.Read(p)
}

func (b *lentBody) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.released = true
}
