package dockerapi_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/build"

	"skein/agent/api/dockerapi"
	"skein/agent/api/dockerapi/dockerapitest"
)

// fakeBuilder remembers what it was asked.
type fakeBuilder struct {
	http.Handler
	req       dockerapi.BuildRequest
	context   string
	prune     dockerapi.BuildCachePrune
	cancelled string
}

func (b *fakeBuilder) BuildImage(_ context.Context, r dockerapi.BuildRequest, p dockerapi.BuildProgress) (string, error) {
	if p.Trace != nil {
		p.Trace([]byte("status"))
	} else {
		fmt.Fprint(p.Text, "some progress\n")
	}
	c, err := io.ReadAll(r.Context)
	b.context, b.req = string(c), r
	b.req.Context = nil
	if r.Target == "bad" {
		err = errors.New("Dockerfile:2: it failed")
	}
	return "sha256:" + strings.Repeat("ab", 32), err
}
func (b *fakeBuilder) BuildCancel(id string) { b.cancelled = id }
func (b *fakeBuilder) ServeSession(_ context.Context, c net.Conn, h http.Header) error {
	_, err := io.WriteString(c, "session "+h.Get("X-Docker-Expose-Session-Uuid"))
	return err
}
func (b *fakeBuilder) BuildCachePrune(_ context.Context, o dockerapi.BuildCachePrune) (build.CachePruneReport, error) {
	b.prune = o
	return build.CachePruneReport{CachesDeleted: []string{"a"}, SpaceReclaimed: 5}, nil
}
func (b *fakeBuilder) BuildCacheUsage(context.Context) ([]build.CacheRecord, error) {
	return []build.CacheRecord{{ID: "a", Size: 5}, {ID: "b", Size: 7, InUse: true}, {ID: "c", Size: 11, Shared: true}}, nil
}

func withBuilder() (*fakeBuilder, http.Handler) {
	n, c, b := dockerapitest.NewNode(), dockerapitest.NewCluster(), &fakeBuilder{}
	b.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, "grpc %s %s", r.Proto, r.URL.Path) })
	return b, dockerapi.New(dockerapi.Config{Containers: n, Images: n, Networks: n, System: n, Swarm: c, Builder: b, Version: "0.1"})
}

func TestBuild(t *testing.T) {
	b, h := withBuilder()
	srv := httptest.NewServer(h)
	defer srv.Close()
	post := func(query string) (int, string) {
		resp, err := http.Post(srv.URL+"/v1.45/build?"+query, "application/x-tar", strings.NewReader("the context"))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, string(body)
	}
	const id = `sha256:abababababababababababababababababababababababababababababababab`
	for query, want := range map[string]string{
		"t=a":            `{"stream":"some progress\n"}` + "\r\n" + `{"aux":{"ID":"` + id + `"}}` + "\r\n" + `{"stream":"Successfully built abababababab\n"}` + "\r\n" + `{"stream":"Successfully tagged a:latest\n"}` + "\r\n",
		"q=1":            `{"stream":"` + id + `\n"}` + "\r\n",
		"version=2":      `{"id":"moby.buildkit.trace","aux":"c3RhdHVz"}` + "\r\n" + `{"id":"moby.image.id","aux":{"ID":"` + id + `"}}` + "\r\n",
		"target=bad":     `{"stream":"some progress\n"}` + "\r\n" + `{"errorDetail":{"message":"Dockerfile:2: it failed"},"error":"Dockerfile:2: it failed"}` + "\r\n",
		"target=bad&q=1": `{"stream":"some progress\n"}` + "\r\n" + `{"errorDetail":{"message":"Dockerfile:2: it failed"},"error":"Dockerfile:2: it failed"}` + "\r\n",
	} {
		if code, got := post(query); code != 200 || got != want {
			t.Errorf("%s: %d\n%q, want\n%q", query, code, got, want)
		}
	}
	for _, bad := range []string{"version=3", "memory=much", "buildargs={", "squash=1", "securityopt=x", `outputs=[{},{}]`} {
		if code, got := post(bad); code < 400 {
			t.Errorf("%s: %d %s", bad, code, got)
		}
	}
	post(url.Values{"t": {"a", "b"}, "buildargs": {`{"A":"1","B":null}`}, "labels": {`{"l":"v"}`}, "dockerfile": {"d/f"}, "memory": {"5"}, "nocache": {"1"}, "pull": {"true"},
		"ulimits": {`[{"Name":"nofile","Soft":1,"Hard":2}]`}, "networkmode": {"none"}, "outputs": {`[{"Type":"local","Attrs":{"a":"b"}}]`}, "shmsize": {"9"}}.Encode())
	one, want := "1", dockerapi.BuildRequest{
		Tags: []string{"a", "b"}, Labels: map[string]string{"l": "v"}, Dockerfile: "d/f", Network: "none", NoCache: true, Pull: true, ShmSize: 9, Output: "local", OutputAttrs: map[string]string{"a": "b"},
	}
	want.Args = map[string]*string{"A": &one, "B": nil}
	want.Resources.Memory, want.Resources.Ulimits = 5, b.req.Resources.Ulimits
	if !reflect.DeepEqual(b.req, want) || b.context != "the context" || len(want.Resources.Ulimits) != 1 || want.Resources.Ulimits[0].Hard != 2 {
		t.Errorf("request %+v with %q", b.req, b.context)
	}
}

func TestBuildCacheAndOthers(t *testing.T) {
	b, h := withBuilder()
	for _, tc := range []struct{ method, path, want string }{
		{"POST", "/build/prune?all=1&keep-storage=7&filters=" + url.QueryEscape(`{"until":["24h"]}`), `{"CachesDeleted":["a"],"SpaceReclaimed":5}`},
		{"POST", "/build/prune?filters=" + url.QueryEscape(`{"x":["24h"]}`), `{"message":"invalid filter 'x'"}`},
		{"POST", "/build/cancel?id=b1", ``},
		{"POST", "/build/cancel", `{"message":"build ID not provided"}`},
		{"POST", "/grpc", `{"message":"no upgrade in the request: ask for an upgrade to h2c"}`},
		{"GET", "/system/df?type=build-cache", `{"BuildCacheUsage":{"ActiveCount":1,"Reclaimable":5,"TotalCount":3,"TotalSize":23}`},
	} {
		if got, _, _ := strings.Cut(strings.TrimSpace(do(h, tc.method, tc.path, "").Body.String()), `,"LayersSize"`); got != tc.want {
			t.Errorf("%s %s: %s, want %s", tc.method, tc.path, got, tc.want)
		}
	}
	if !b.prune.All || b.prune.ReservedSpace != 7 || b.prune.Filters["until"][0] != "24h" || b.cancelled != "b1" {
		t.Errorf("%+v", b)
	}
	if v := do(h, "GET", "/_ping", "").Header().Get("Builder-Version"); v != "2" {
		t.Errorf("Builder-Version %s", v)
	}
	if info := do(h, "GET", "/info", "").Body.String(); !strings.Contains(info, `["driver-type","io.containerd.snapshotter.v1"]`) {
		t.Error(info)
	}
}

// TestBuildKitWays: gRPC comes on the socket itself, or on a connection that is upgraded; a session is upgraded, too.
func TestBuildKitWays(t *testing.T) {
	_, h := withBuilder()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- dockerapi.Serve(ctx, l, h, nil) }()
	upgrade := func(path string) (net.Conn, *bufio.Reader) {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: d\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nX-Docker-Expose-Session-Uuid: s1\r\n\r\n", path)
		r := bufio.NewReader(c)
		resp, err := http.ReadResponse(r, nil)
		if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("%s: %v, %v", path, resp, err)
		}
		return c, r
	}
	c, r := upgrade("/session")
	if b, err := io.ReadAll(r); err != nil || string(b) != "session s1" {
		t.Errorf("session: %q, %v", b, err)
	}
	c.Close()
	for name, dial := range map[string]func() net.Conn{
		"upgraded": func() net.Conn { c, _ := upgrade("/v1.45/grpc"); return c },
		"direct": func() net.Conn {
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			return c
		},
	} {
		tr := &http.Transport{Protocols: new(http.Protocols), DialContext: func(context.Context, string, string) (net.Conn, error) { return dial(), nil }}
		tr.Protocols.SetUnencryptedHTTP2(true)
		resp, err := (&http.Client{Transport: tr}).Post("http://d/moby.buildkit.v1.Control/Info", "application/grpc", strings.NewReader(""))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if b, _ := io.ReadAll(resp.Body); string(b) != "grpc HTTP/2.0 /moby.buildkit.v1.Control/Info" {
			t.Errorf("%s: %s", name, b)
		}
		resp.Body.Close()
		tr.CloseIdleConnections()
	}
	cancel()
	if err := <-served; err != nil {
		t.Error(err)
	}
}
