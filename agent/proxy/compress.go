package proxy

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"golang.org/x/net/http/httpguts"
)

// minCompressed is the size below which an answer fits into one packet anyway.
const minCompressed = 1024

var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// compress turns an answer into gzip, if it is text and the client takes that.
func compress(req *http.Request, a *http.Response) {
	h := a.Header
	switch {
	case a.StatusCode != http.StatusOK, a.ContentLength >= 0 && a.ContentLength < minCompressed, !compressible(h.Get("Content-Type")):
		return
	case h["Content-Encoding"] != nil, h["Content-Digest"] != nil, h["Repr-Digest"] != nil, httpguts.HeaderValuesContainsToken(h["Cache-Control"], "no-transform"):
		return
	}
	if !httpguts.HeaderValuesContainsToken(h["Vary"], "Accept-Encoding") {
		h.Add("Vary", "Accept-Encoding")
	}
	if req.Method == http.MethodHead || !takesGzip(req.Header) {
		return
	}
	h.Set("Content-Encoding", "gzip")
	h.Del("Content-Length")
	h.Del("Accept-Ranges")
	if tag := h.Get("Etag"); strings.HasPrefix(tag, `"`) { // the bytes are others
		h.Set("Etag", "W/"+tag)
	}
	body := &gzipBody{ReadCloser: a.Body, writer: compressors.Get().(*gzip.Writer)}
	body.writer.Reset(&body.ready)
	a.Body = body
}

// compressible leaves out events: each open stream would hold a compressor.
func compressible(contentType string) bool {
	kind, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	switch kind = strings.TrimSpace(kind); kind {
	case "application/json", "application/javascript", "application/xml", "application/wasm":
		return true
	case "text/event-stream":
		return false
	}
	return !strings.HasPrefix(kind, "application/grpc") && (strings.HasPrefix(kind, "text/") || strings.HasSuffix(kind, "+json") || strings.HasSuffix(kind, "+xml"))
}

func takesGzip(h http.Header) bool {
	for _, entry := range listIn(h, "Accept-Encoding") {
		if name, weight, weighted := strings.Cut(strings.ToLower(strings.ReplaceAll(entry, " ", "")), ";q="); name == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64)
			return !weighted || q > 0
		}
	}
	return false
}

// gzipBody passes on each part as it comes. A body that breaks off gets no end.
type gzipBody struct {
	io.ReadCloser
	writer *gzip.Writer // into ready, which cannot fail
	ready  bytes.Buffer
	end    error
}

// Read implements io.Reader.
func (b *gzipBody) Read(p []byte) (int, error) {
	if b.ready.Len() == 0 && b.end == nil {
		var n int
		n, b.end = b.ReadCloser.Read(p)
		if _, _ = b.writer.Write(p[:n]); b.end == io.EOF {
			_ = b.writer.Close()
			compressors.Put(b.writer)
		} else {
			_ = b.writer.Flush()
		}
	}
	if b.ready.Len() == 0 {
		return 0, b.end
	}
	return b.ready.Read(p)
}
