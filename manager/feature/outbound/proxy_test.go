package outbound

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/store/storetest"
)

func behind(t *testing.T, proxy, allow string) proxied {
	u, err := url.Parse(proxy)
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{"public.test": "203.0.113.7", "inner.test": "10.1.1.1", "both.test": "203.0.113.7 ::ffff:10.1.1.1", "127.0.0.1": "127.0.0.1"}
	return proxied{store: storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: allow}), proxy: http.ProxyURL(u),
		lookup: func(_ context.Context, _, host string) (list []netip.Addr, _ error) {
			for a := range strings.FieldsSeq(names[host]) {
				list = append(list, netip.MustParseAddr(a))
			}
			if list == nil {
				return nil, errors.New("no such host")
			}
			return list, nil
		}}
}

// TestWhatTheProxyGets opens no connection.
func TestWhatTheProxyGets(t *testing.T) {
	p := behind(t, "http://proxy.test", "")
	for _, c := range []struct{ url, known, want string }{
		{"https://public.test", "", "proxy"},
		{"http://public.test", "", "direct"},
		{"http://public.test", "public.test", "proxy"},
		{"https://inner.test", "inner.test", "direct"},
		{"https://both.test", "", "direct"},
		{"https://unresolved.test", "unresolved.test", "proxy"},
		{"https://unresolved.test", "redirecting.test", "error"},
	} {
		p.KnownHost = c.known
		got := "direct"
		if proxy, err := p.proxyFor(httptest.NewRequest(http.MethodPost, c.url, nil)); err != nil {
			got = "error"
		} else if proxy != nil {
			got = "proxy"
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestThroughAProxy(t *testing.T) {
	inner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "inside") }))
	defer inner.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, inner.URL, http.StatusFound)
			return
		}
		_, _ = io.WriteString(w, "proxied "+r.RequestURI)
	}))
	defer proxy.Close()
	for _, c := range []struct {
		url, allow   string
		readInternal bool
		want         string
	}{
		{"http://chat.test/hook#format=json", "", false, "proxied http://chat.test/hook"},
		{"http://chat.test/moved", "", true, "denied"},
		{"http://chat.test/moved", "127.0.0.1", false, ""},
		{inner.URL, "127.0.0.1", true, "inside"},
	} {
		p := behind(t, proxy.URL, c.allow)
		p.Options = Options{KnownHost: "chat.test", ReadInternal: c.readInternal}
		got := []byte("denied")
		resp, err := (&http.Client{Transport: p}).Get(c.url)
		if err == nil {
			got, err = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
		if string(got) != c.want || err != nil && !errdefs.IsPermissionDenied(err) {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
