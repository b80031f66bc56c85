package proxy

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"skein/manager/api/route"
)

func TestPageHasItsWholeHost(t *testing.T) {
	r := newRig(t)
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		fmt.Fprintf(w, "%s %s %s from %s", req.Host, req.RequestURI, body, req.Header["X-Forwarded-For"])
	}))
	defer manager.Close()
	r.page = newPageTransport(func(context.Context) (net.Conn, error) { return net.Dial("tcp", manager.Listener.Addr().String()) })
	r.service("above", "*.a.test allow=192.0.2.1", nil)
	r.service("below", "page.a.test/static hold=1ms", nil)
	r.service(route.PageID, "page.a.test", nil)
	r.want(r.ask("http://page.a.test/static/a%2Fb?c", strings.NewReader("body")), "200", "page.a.test /skein-page/static/a%2Fb?c body from [127.0.0.1]")
	r.want(r.ask("http://page.a.test/../skein/checkup", nil), "400")
}
