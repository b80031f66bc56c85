package proxy

import (
	"context"
	"net"
	"net/http"
	"net/http/httputil"

	"skein/manager/api/route"
)

const (
	// maxPageConns leaves most of a manager's connections to other uses. A tab that is seen holds two or three.
	maxPageConns = 256
	// maxPageDials keeps a flood of requests from using up the handshakes that a manager allows this node.
	maxPageDials = 16
)

func newPageTransport(dial func(context.Context) (net.Conn, error)) *http.Transport {
	dials := make(chan struct{}, maxPageDials)
	return &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			dials <- struct{}{} // each has a timeout
			defer func() { <-dials }()
			return dial(ctx)
		},
		MaxConnsPerHost: maxPageConns, DisableCompression: true,
		DisableKeepAlives: true, // one to a manager that has lost power would swallow the request that asks what is wrong
	}
}

func (to *target) isPage() bool { return to.service.record.ServiceId == route.PageID }

// forwardToPage passes a request for the web page to a manager.
func (x *exchange) forwardToPage() {
	defer x.finish()
	if x.response.in = x.in; x.in.ContentLength != 0 { // as in forward
		x.in.Header.Del("Upgrade")
	}
	rewrite := func(r *httputil.ProxyRequest) {
		u := r.Out.URL
		u.Scheme, u.Host, u.Path, u.RawPath = "http", "manager", route.PagePrefix+u.Path, route.PagePrefix+u.EscapedPath()
		r.Out.Header.Set("X-Forwarded-For", x.client.addr.String()) // for the rate limit of logins
		if r.Out.Body != nil {
			x.takeBody(r)
		}
	}
	fail := func(w http.ResponseWriter, _ *http.Request, _ error) {
		http.Error(w, "no manager of the cluster answers", http.StatusBadGateway)
	}
	reverse := httputil.ReverseProxy{Rewrite: rewrite, Transport: x.proxy.page, ErrorHandler: fail, FlushInterval: flushAfter, BufferPool: &buffers, ErrorLog: silent}
	reverse.ModifyResponse = func(answer *http.Response) error {
		x.answer = answer
		x.beginBody()
		return nil
	}

	reverse.ServeHTTP(&x.response, x.in)
	x.endBody()
}
