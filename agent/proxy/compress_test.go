package proxy

import (
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestCompress(t *testing.T) {
	r, page, more := newRig(t), strings.Repeat("text ", 1000), make(chan struct{})
	r.service("web", "shop.test compress=on", nil)
	r.task("web", "t", 1, func(w http.ResponseWriter, req *http.Request) {
		for name := range req.URL.Query() {
			w.Header().Set(name, req.FormValue(name))
		}
		w.Header().Set("Etag", `"1"`)
		if _, _ = io.WriteString(w, page); req.URL.Path == "/breaks" {
			w.(http.Flusher).Flush()
			<-more
			panic(http.ErrAbortHandler)
		}
	})
	get := func(path, accept string) (http.Header, io.Reader) {
		req, _ := http.NewRequest(http.MethodGet, "http://shop.test"+path, nil)
		req.Header.Set("Accept-Encoding", accept)
		resp, err := r.client.Do(req)
		r.must(err)
		t.Cleanup(func() { resp.Body.Close() })
		if resp.Header.Get("Content-Encoding") != "gzip" {
			return resp.Header, resp.Body
		}
		plain, err := gzip.NewReader(resp.Body)
		r.must(err)
		return resp.Header, plain
	}
	for _, c := range [][3]string{
		{"/", "br, GZIP;q=0.5", `gzip|Accept-Encoding|W/"1"`},
		{"/?Content-Length=5000&Content-Type=image/svg%2Bxml", "gzip", `gzip|Accept-Encoding|W/"1"`},
		{"/", "gzip; q=0", `|Accept-Encoding|"1"`},
		{"/", "br", `|Accept-Encoding|"1"`},
		{"/?Content-Type=image/png", "gzip", `||"1"`},
		{"/?Content-Type=text/event-stream", "gzip", `||"1"`},
		{"/?Cache-Control=no-transform", "gzip", `||"1"`},
		{"/?Content-Encoding=br&Content-Type=text/html", "gzip, br", `br||"1"`},
	} {
		h, body := get(c[0], c[1])
		text, err := io.ReadAll(body)
		if got := h.Get("Content-Encoding") + "|" + h.Get("Vary") + "|" + h.Get("Etag"); got != c[2] || string(text) != page || err != nil {
			t.Errorf("%s for %q: %s with %d bytes, %v; want %s", c[0], c[1], got, len(text), err, c[2])
		}
	}
	_, body := get("/breaks", "gzip")
	_, err := io.ReadFull(body, make([]byte, len(page)))
	close(more)
	if _, end := io.ReadAll(body); err != nil || end == nil {
		t.Errorf("the first part of a stream: %v; its broken end: %v", err, end)
	}
}
