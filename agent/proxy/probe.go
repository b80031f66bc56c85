package proxy

import (
	"context"
	"crypto/tls"
	"net/http"
	"time"

	"skein/manager/api/checkup"
)

// Probe returns the status that this node has for a request to HOST[/PATH]; 0 if there is none in time.
func (p *Proxy) Probe(site string, limit time.Duration) int {
	ctx, cancel := context.WithTimeout(context.Background(), limit) // in that of a server, a broken answer would be a panic
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodHead, "https://"+site+"/", http.NoBody)
	if err != nil {
		return 0
	}
	r.RemoteAddr, r.TLS = "127.0.0.1:0", &tls.ConnectionState{}
	r.Header.Set("User-Agent", checkup.ProbeAgent)
	w := &statusOnly{header: http.Header{}}
	if p.ServeHTTP(w, r); ctx.Err() != nil {
		return 0
	}
	return w.status
}

type statusOnly struct {
	header http.Header
	status int
}

func (w *statusOnly) Header() http.Header         { return w.header }
func (w *statusOnly) WriteHeader(status int)      { w.status = status }
func (w *statusOnly) Write(p []byte) (int, error) { return len(p), nil }
