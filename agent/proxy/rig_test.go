package proxy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"skein/agent"
	"skein/manager/api"
	"skein/manager/api/route"
)

const patience = time.Minute

// rig is a proxy on loopback ports, with the node around it.
type rig struct {
	*Proxy
	t      *testing.T
	mesh   agent.Table
	client *http.Client

	mu     sync.Mutex
	fds    map[string]int
	addrs  map[int]string // of the listeners, by the port that they stand for
	held   []*api.FactPort
	logged strings.Builder
}

type noNetwork struct{}

func (noNetwork) SetTables(context.Context, agent.Tables) map[string]error { return nil }

func newRig(t *testing.T) *rig {
	t.Parallel()
	r := &rig{t: t, fds: map[string]int{}, addrs: map[int]string{}}
	r.client = &http.Client{
		Timeout: patience, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{DialContext: r.dial, DisableKeepAlives: true, ForceAttemptHTTP2: true},
	}
	r.start()
	t.Cleanup(func() { r.Leave(context.Background()) })
	return r
}

// start is that of a daemon.
func (r *rig) start() {
	r.Proxy = New(Config{Network: noNetwork{}, Store: r, UploadDir: r.t.TempDir(), Logger: slog.New(slog.NewTextHandler(r, nil)), HostInfo: func(context.Context) (*api.NodeFacts, error) {
		defer r.lock()()
		return &api.NodeFacts{Ports: r.held}, nil
	}})
	r.ports.listen = func(port int) (*net.TCPListener, error) {
		defer r.lock()()
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err == nil {
			r.addrs[port] = l.Addr().String()
		}
		return l, err
	}

	// On a busy machine even a connect on loopback can be late, and tasks of a node that counts as slow are picked by other rules.
	r.builder.peers[0] = &peer{leeway: patience}
	r.apply()
}

func (r *rig) lock() (unlock func()) { r.mu.Lock(); return r.mu.Unlock }

func (r *rig) Write(p []byte) (int, error) {
	defer r.lock()()
	return r.logged.Write(p)
}

func (r *rig) StoreFD(ctx context.Context, name string, fd int) (err error) {
	_ = r.ReleaseFD(ctx, name)
	defer r.lock()()
	r.fds[name], err = unix.Dup(fd)
	return err
}

func (r *rig) LoadFDs(_ context.Context, name string) (map[string]int, error) {
	defer r.lock()()
	if r.fds[name] == 0 {
		return nil, nil
	}
	fd, err := unix.Dup(r.fds[name])
	return map[string]int{name: fd}, err
}

func (r *rig) ReleaseFD(_ context.Context, name string) error {
	defer r.lock()()
	if fd, ok := r.fds[name]; ok {
		delete(r.fds, name)
		return unix.Close(fd)
	}
	return nil
}

// dial leads every name to the proxy.
func (r *rig) dial(_ context.Context, _, addr string) (net.Conn, error) {
	defer r.lock()()
	if strings.HasSuffix(addr, ":443") {
		return net.Dial("tcp", r.addrs[443])
	}
	return net.Dial("tcp", r.addrs[80])
}

func (r *rig) apply() {
	r.SetTables(context.Background(), agent.Tables{Mesh: agent.Table{Services: r.mesh.Services, Endpoints: r.mesh.Endpoints}})
}

// service sets a service with one route: an address, then OPTION=VALUE after spaces.
func (r *rig) service(id, text string, split *route.Split) {
	fields := strings.Fields(text)
	labels := map[string]string{route.Label: fields[0]}
	for _, f := range fields[1:] {
		option, value, _ := strings.Cut(f, "=")
		labels[route.Label+"."+option] = value
	}
	routes, err := route.Parse(labels)
	r.must(err)
	b, _ := json.Marshal(route.Service{Routes: routes, Split: split, Created: int64(r.mesh.Services.Len())})
	r.mesh.Services = r.mesh.Services.With(id, &api.ServiceEndpoint{ServiceId: id, Name: id, RoutesJson: b})
	r.apply()
}

// task runs a ready task. Without a handler it answers with its id, the path and the body.
func (r *rig) task(service, id string, revision uint64, h http.HandlerFunc) {
	if h == nil {
		h = func(w http.ResponseWriter, req *http.Request) {
			if body, err := io.ReadAll(req.Body); err == nil {
				fmt.Fprintf(w, "%s %s %s", id, req.RequestURI, body)
			}
		}
	}
	s := httptest.NewServer(h)
	r.t.Cleanup(s.Close)
	r.endpoint(service, id, revision, s.Listener.Addr().(*net.TCPAddr).Port)
}

// closedTask is a ready task whose port is bound and refuses. It returns the socket.
func (r *rig) closedTask(service, id string) int {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	r.must(err)
	r.t.Cleanup(func() { unix.Close(fd) })
	r.must(unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	name, err := unix.Getsockname(fd)
	r.must(err)
	r.endpoint(service, id, 1, name.(*unix.SockaddrInet4).Port)
	return fd
}

func (r *rig) endpoint(service, id string, revision uint64, port int) {
	r.mesh.Endpoints = r.mesh.Endpoints.With(id, &api.TaskEndpoint{TaskId: id, ServiceId: service, Addr4: "127.0.0.1", State: stateReady, Revision: revision, RoutePorts: []uint32{uint32(port)}})
	r.apply()
}

func (r *rig) state(task, state string) {
	e := proto.CloneOf(r.mesh.Endpoints.Get(task))
	e.State = state
	r.mesh.Endpoints = r.mesh.Endpoints.With(task, e)
	r.apply()
}

func (r *rig) traffic(service string) *traffic { return r.table.Load().services[service].traffic }

// ask sends a GET, or with a body a POST, and returns status, body, Location and protocol. header has names and values in turn.
func (r *rig) ask(url string, body io.Reader, header ...string) string {
	req, _ := http.NewRequest(http.MethodGet, url, body)
	if body != nil {
		req.Method = http.MethodPost
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Add(header[i], header[i+1])
	}
	resp, err := r.client.Do(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s %s %s", resp.StatusCode, text, resp.Header.Get("Location"), resp.Proto)
}

// post sends "order" in the background.
func (r *rig) post(url string) <-chan string {
	answer := make(chan string, 1)
	go func() { answer <- r.ask(url, strings.NewReader("order")) }()
	return answer
}

// raw sends text, and returns a function that reads until the proxy closes.
func (r *rig) raw(text string) (read func() string) {
	c := r.sendText(text)
	return func() string {
		defer c.Close()
		b, _ := io.ReadAll(c)
		return string(b)
	}
}

// sendText writes a text to a new connection to the proxy.
func (r *rig) sendText(text string) net.Conn {
	c, err := r.dial(r.t.Context(), "", ":80")
	r.must(err)
	r.t.Cleanup(func() { c.Close() }) // If the caller drops the connection, the garbage collector would close it, and so cancel the request.

	r.must(c.SetDeadline(time.Now().Add(patience)))
	_, err = io.WriteString(c, text)
	r.must(err)
	return c
}

func (r *rig) want(got string, parts ...string) {
	r.t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			r.t.Errorf("got %q, want %q in it", got, part)
		}
	}
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) await(what string, ok func() bool) {
	r.t.Helper()
	for begun := time.Now(); !ok(); time.Sleep(2 * time.Millisecond) {
		if time.Since(begun) > patience {
			r.t.Fatal("never happened:", what)
		}
	}
}
