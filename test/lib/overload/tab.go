package overload

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
)

// purpose is why a browser makes a request.
type purpose struct {
	accept      string
	destination string
	mode        string
	isFromPage  bool
}

var (
	navigation  = purpose{"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8", "document", "navigate", false}
	scriptLoad  = purpose{"*/*", "script", "no-cors", true}
	apiCall     = purpose{"*/*", "empty", "cors", true}
	submission  = purpose{navigation.accept, "document", "navigate", true}
	eventSource = purpose{"text/event-stream", "empty", "cors", true}
)

func (s Site) origin() string {
	if s.HTTP2 {
		return "https://" + s.Host()
	}
	return "http://" + s.Host()
}

// headerFor returns what browsers send. They keep Sec-Fetch-* for HTTPS.
func (s Site) headerFor(p purpose) http.Header {
	header := http.Header{"Accept": {p.accept}}
	initiator := "none"
	if p.isFromPage {
		header.Set("Referer", s.origin()+"/")
		initiator = "same-origin"
	}

	if s.HTTP2 {
		header.Set("Sec-Fetch-Dest", p.destination)
		header.Set("Sec-Fetch-Mode", p.mode)
		header.Set("Sec-Fetch-Site", initiator)
	}
	return header
}

// tab has the connections of one visitor: one over HTTP/2, or up to six.
type tab struct {
	site      Site
	dialer    net.Dialer
	transport *http.Transport
}

// openTab returns a tab whose connections are closed when the context ends.
func (s Site) openTab(ctx context.Context, turn int) *tab {
	var protocols http.Protocols
	protocols.SetHTTP1(!s.HTTP2)
	protocols.SetHTTP2(s.HTTP2)

	t := &tab{site: s}
	if sources := s.Cluster.Sources; len(sources) > 0 {
		t.dialer.LocalAddr = &net.TCPAddr{IP: sources[turn%len(sources)]}
	}

	t.transport = &http.Transport{
		Protocols:           &protocols,
		MaxConnsPerHost:     6,
		MaxIdleConnsPerHost: 6,
		TLSClientConfig:     &tls.Config{InsecureSkipVerify: true}, // the benchmark has signed the certificate itself
		DialContext: func(_ context.Context, network, _ string) (net.Conn, error) {
			conn, err := t.dialer.DialContext(ctx, network, s.Entries[turn%len(s.Entries)])
			if err == nil {
				context.AfterFunc(ctx, func() { _ = conn.Close() })
			}
			return conn, err
		},
	}
	return t
}

func (t *tab) get(ctx context.Context, path string, p purpose) (*http.Response, error) {
	return t.send(ctx, http.MethodGet, path, t.site.headerFor(p), nil)
}

func (t *tab) send(ctx context.Context, method, path string, header http.Header, body io.Reader) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, t.site.origin()+path, body)
	if err != nil {
		return nil, err
	}
	request.Header = header
	return t.transport.RoundTrip(request)
}
