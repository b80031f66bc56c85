package proxy

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"skein/manager/api"
	"skein/manager/api/route"
)

func TestMatching(t *testing.T) {
	r := newRig(t)
	for _, s := range [][2]string{
		{"web", "shop.test"}, {"api", "shop.test/api"}, {"v2", "shop.test/api/v2 strip-path=on"}, {"any", "*.shop.test"}, {"a-younger", "shop.test"},
		{"closed", "closed.test maintenance=on maintenance-page=<p>soon"}, {"safe", "safe.test https=always"},
	} {
		r.service(s[0], s[1], nil)
		r.task(s[0], s[0], 1, nil)
	}
	for url, want := range map[string]string{
		"shop.test/":                 "200 web / ",
		"SHOP.test.:80/apis?a=1;b=%": "200 web /apis?a=1;b=% ",
		"shop.test/api":              "200 api /api ",
		"shop.test/api/v2":           "200 v2 / ",
		"shop.test/api/v2/a%2Fb?q":   "200 v2 /a%2Fb?q ",
		"shop.test/api/../admin":     "400",
		"shop.test/api/%2e%2e/admin": "400",
		"a.shop.test/api":            "200 any /api ",
		"a.b.shop.test/":             "404 no route",
		"closed.test/":               "503 <p>soon",
		"safe.test/a?b":              " https://safe.test/a?b ",
	} {
		r.want(url+": "+r.ask("http://"+url, nil), want)
	}
}

func TestClientAddress(t *testing.T) {
	r := newRig(t)
	r.task("web", "a", 1, func(w http.ResponseWriter, req *http.Request) { _ = req.Header.Write(w) })
	claims := []string{"X-Forwarded-For", "192.0.2.1, 192.0.2.2, 10.0.0.1", "X-Forwarded-Proto", "https", "X_real_ip", "192.0.2.1", "Forwarded", "for=192.0.2.1"}
	for options, want := range map[string][]string{
		"": {"For: 127.0.0.1\r", "Real-Ip: 127.0.0.1\r", "Proto: http\r", "Host: shop.test\r"},
		"trusted-proxies=127.0.0.1,10.0.0.0/8 https=always": {"For: 192.0.2.2\r", "Proto: https\r"},
	} {
		r.service("web", "shop.test "+options, nil)
		got := r.ask("http://shop.test/", nil, claims...)
		if r.want(got, want...); strings.Contains(got, "192.0.2.1") {
			t.Errorf("%q: the client's claim reached the task: %s", options, got)
		}
	}
}

func TestOnlySafeRequestsAreRepeated(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test hold=0s", nil)
	r.closedTask("web", "closed")
	r.want(<-r.post("http://shop.test/"), "502 the service takes no connection")
	r.task("web", "good", 1, nil)
	for range 4 {
		for _, b := range r.table.Load().find("shop.test", "/").rotation.Load().rest.backends {
			b.failedAt.Store(nil)
		}
		r.want(<-r.post("http://shop.test/"), "200 good / order")
	}
	r.state("closed", stateDraining)
	var crashes atomic.Uint64
	r.task("web", "crashing", 2, func(http.ResponseWriter, *http.Request) { crashes.Add(1); panic(http.ErrAbortHandler) })
	for range 4 {
		r.want(r.ask("http://shop.test/", nil), "200 good")
	}
	r.want(<-r.post("http://shop.test/")+<-r.post("http://shop.test/"), "200 good", "502 the service gave no valid answer")
	if report, _ := r.traffic("web").take(); report.Revisions[2].Errors != crashes.Load() || crashes.Load() < 2 {
		t.Errorf("revision 2 has %d errors after %d crashes", report.Revisions[2].Errors, crashes.Load())
	}
}

func TestRequestIsHeldUntilATaskListens(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test hold=1ms", nil)
	r.want(r.ask("http://shop.test/", nil), "503 the service has no ready task")
	<-r.news
	r.service("web", "shop.test hold=5m", nil)
	answer := r.post("http://shop.test/")
	<-r.news
	if report, _ := r.traffic("web").take(); report.Held != 1 || report.Revisions[0].Errors != 1 {
		t.Errorf("report %+v, want one held and one refused", report)
	}
	fd, err := unix.Dup(r.closedTask("web", "slow"))
	r.must(err)
	f := os.NewFile(uintptr(fd), "task")
	defer f.Close()
	r.await("a refused connection", r.table.Load().find("shop.test", "/").rotation.Load().rest.backends[0].failing)
	r.must(unix.Listen(fd, 8))
	l, err := net.FileListener(f)
	r.must(err)
	defer l.Close()
	go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { _, _ = io.Copy(w, req.Body) }))
	r.want(<-answer, "200 order")
}

func TestDrainingTaskFinishesAndIsLeft(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test", nil)
	step := make(chan struct{})
	r.task("web", "old", 1, func(w http.ResponseWriter, _ *http.Request) { step <- struct{}{}; <-step; fmt.Fprint(w, "old") })
	old := r.table.Load().find("shop.test", "/").rotation.Load().rest.backends[0]
	answer := r.raw("GET / HTTP/1.0\r\nHost: shop.test\r\n\r\n")
	<-step
	r.task("web", "new", 2, nil)
	r.state("old", "lost") // its kernel answers, so the request goes on
	for range 3 {
		r.want(r.ask("http://shop.test/", nil), "200 new")
	}
	close(step)
	r.want(answer(), "200 OK", "old")
	r.await("the end of the request", func() bool { return r.open.Load() == 0 })
	for range old.conns.Range {
		t.Error("a connection to the task is kept")
	}
}

func TestSplitAndStickySessions(t *testing.T) {
	r := newRig(t)
	split := func(percent int) {
		r.service("web", "shop.test sticky=on", &route.Split{Revisions: []uint64{2}, Percent: percent})
	}
	r.task("web", "blue1", 1, nil)
	r.task("web", "blue2", 1, nil)
	r.task("web", "green", 2, nil)
	split(10)
	picks := map[string]int{}
	for range 20000 {
		to := r.table.Load().find("shop.test", "/")
		picks[to.pick(session{}, nil, r.trialOf(to.service)).task]++
	}
	if picks["green"] < 1500 || picks["green"] > 2500 || picks["blue1"] < 8000 || picks["blue2"] < 8000 { // 11 standard deviations
		t.Errorf("at 10%%: %v", picks)
	}
	r.client.Jar, _ = cookiejar.New(nil)
	split(0)
	first := r.ask("http://shop.test/", nil)
	split(99)
	for range 4 {
		r.want(r.ask("http://shop.test/", nil), first, "blue")
	}
	split(100)
	r.want(r.ask("http://shop.test/", nil), "green")
	r.state("green", stateDraining)
	r.want(r.ask("http://shop.test/", nil), "blue")
}

func TestLimits(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test max-body=5 log=on", nil)
	r.task("web", "a", 1, nil)
	r.want(<-r.post("http://shop.test/%1b?token=1"), "200 a")
	r.await("the access log", func() bool {
		defer r.lock()()
		return strings.Contains(r.logged.String(), "client=127.0.0.1 method=POST host=shop.test path=/%1b proto=HTTP/1.1 status=200 bytes=20 ")
	})
	r.want(r.ask("http://shop.test/", strings.NewReader("orders")), "413")
	r.want(r.ask("http://shop.test/", io.MultiReader(strings.NewReader("orders"))), "413") // of unknown length
	r.want(r.raw("POST / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\nTransfer-Encoding: chunked\r\nTrailer: a b\r\n\r\n0\r\n\r\n")(), " 400 ")
	r.service("web", "shop.test timeout=20ms", nil)
	r.want(r.raw("POST / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 9\r\n\r\nhalf")(), "408")
	if report, _ := r.traffic("web").take(); report.Revisions[1].Errors > 0 {
		t.Error("the client's faults count against the task")
	}
	r.task("web", "a", 1, func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() })
	r.want(r.ask("http://shop.test/", nil), "504")
}

func TestUpgradeKeepsEarlyBytes(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test", nil)
	r.task("web", "a", 1, func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Upgrade") == "" {
			return
		}
		c, buffered, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", req.Header.Get("Upgrade"))
		line, _ := buffered.ReadString('\n')
		fmt.Fprint(c, "echo "+line)
	})
	r.want(r.raw("GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nearly\n")(), " 101 ", "echo early")
	r.want(r.raw("GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade, close\r\nUpgrade: h2c\r\n\r\n")(), " 200 ")
}

func TestGRPC(t *testing.T) {
	r := newRig(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	r.must(err)
	server, states := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return status.Error(codes.Internal, "broken") })), health.NewServer()
	healthpb.RegisterHealthServer(server, states)
	go server.Serve(l)
	defer server.Stop()
	r.service("rpc", "rpc.test", nil)
	r.closedTask("rpc", "closed")
	r.endpoint("rpc", "a", 2, l.Addr().(*net.TCPAddr).Port)
	conn, err := grpc.NewClient("passthrough:///rpc.test:80", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return r.dial(ctx, "", addr) }))
	r.must(err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client := healthpb.NewHealthClient(conn)
	r.want(fmt.Sprint(client.Check(ctx, &healthpb.HealthCheckRequest{})), "SERVING")
	r.want(fmt.Sprint(client.Check(ctx, &healthpb.HealthCheckRequest{Service: "other"})), "NotFound")
	watch, err := client.Watch(ctx, &healthpb.HealthCheckRequest{})
	r.must(err)
	r.want(fmt.Sprint(watch.Recv()), "SERVING")
	states.Shutdown()
	r.want(fmt.Sprint(watch.Recv()), "NOT_SERVING")

	open, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/chat.Chat/Talk") // the server ends it first
	r.must(err)
	r.want(fmt.Sprint(open.RecvMsg(&healthpb.HealthCheckResponse{})), "Internal desc = broken")
	cancel()
	r.await("the end of all streams", func() bool { return r.open.Load() == 0 })
	if report, _ := r.traffic("rpc").take(); report.Revisions[2].Requests != 4 || report.Revisions[2].Errors != 1 {
		t.Errorf("counted %+v, want 4 requests and 1 error", report.Revisions[2])
	}
}

func TestHostNamesNoOtherHost(t *testing.T) {
	for host, want := range map[string]bool{
		"shop.test": false, "a_b.shop.test.:8080": false, "shop.test:": false, "shop.test:80,other.test": true, "other,a.shop.test": true,
	} {
		r, _ := http.NewRequest(http.MethodGet, "/", nil)
		if r.Host = host; malformed(r) != want {
			t.Errorf("%s: want malformed to be %v", host, want)
		}
	}
}

func TestClientStaysWithOneVersion(t *testing.T) {
	r := newRig(t)
	r.task("web", "blue", 1, nil)
	r.task("web", "green", 2, nil)
	jars := map[string]http.CookieJar{}
	r.service("web", "shop.test", &route.Split{Revisions: []uint64{2}, Percent: 50})
	for len(jars) < 2 {
		r.client.Jar, _ = cookiejar.New(nil)
		jars[strings.Fields(r.ask("http://shop.test/", nil))[1]] = r.client.Jar
	}
	for _, step := range []struct {
		split        *route.Split
		client, want string
	}{
		{&route.Split{Revisions: []uint64{2, 3}, Percent: 99}, "blue", "blue"},
		{&route.Split{Revisions: []uint64{2}, Percent: 1}, "green", "green"},
		{&route.Split{Revisions: []uint64{2}, Percent: 0}, "green", "blue"},
		{&route.Split{Revisions: []uint64{2}, Percent: 100}, "blue", "green"},
		{nil, "green", "green"},
	} {
		r.service("web", "shop.test", step.split)
		r.client.Jar = jars[step.client]
		for range 20 {
			r.want(r.ask("http://shop.test/", nil), "200 "+step.want)
		}
	}
	r.client.Jar = jars["blue"]
	r.want(r.ask("http://shop.test/", nil)+r.ask("http://shop.test/", nil), "green")
	for range 4 {
		r.want(r.ask("http://shop.test/", nil), "200 green")
	}
	r.state("green", stateDraining)
	r.want(r.ask("http://shop.test/", nil), "200 blue")
}

// A deploy takes its old task out of rotation, which ends its streams, and a rollback brings it back.
func TestTaskReturnsToRotation(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test", nil)
	record := r.mesh.Services.Get("web")
	r.mesh.Services = r.mesh.Services.With("web", &api.ServiceEndpoint{ServiceId: "web", RoutesJson: append([]byte(`{"StreamGrace":1,`), record.RoutesJson[1:]...)})
	began, end := make(chan struct{}), make(chan struct{})
	r.task("web", "old", 1, func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = flushed{w}.Write([]byte("first"))
		began <- struct{}{}
		select {
		case <-end:
			fmt.Fprint(w, " last")
		case <-req.Context().Done():
		}
	})
	const request = "GET / HTTP/1.0\r\nHost: shop.test\r\n\r\n"
	before := r.raw(request)
	<-began
	r.state("old", stateDraining)
	r.want(before()+"$", "first$")

	r.state("old", stateReady)
	after := r.raw(request)
	<-began
	close(end)
	r.want(after(), "first last")
}

// The only task is replaced while it has a request and a stream.
func TestRequestOutlastsStreamAndHold(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test hold=1ms", nil)
	record := r.mesh.Services.Get("web")
	r.mesh.Services = r.mesh.Services.With("web", &api.ServiceEndpoint{ServiceId: "web", RoutesJson: append([]byte(`{"StreamGrace":50000000,`), record.RoutesJson[1:]...)})
	began, end := make(chan struct{}), make(chan struct{})
	r.task("web", "old", 1, func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", req.URL.RawQuery)
		_, _ = flushed{w}.Write([]byte("first"))
		began <- struct{}{}
		select {
		case <-end:
			fmt.Fprint(w, " last")
		case <-req.Context().Done():
		}
	})
	stream, download := r.raw("GET /?text/event-stream HTTP/1.0\r\nHost: shop.test\r\n\r\n"), r.raw("GET /?text/csv HTTP/1.0\r\nHost: shop.test\r\n\r\n")
	<-began
	<-began
	r.state("old", stateDraining)
	held := r.post("http://shop.test/")
	r.want(stream()+"$", "first$")
	close(end)
	r.want(download(), "first last")
	r.task("web", "new", 2, nil)
	r.want(<-held, "200 new")
}
