package gateway

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/checkup"
)

var (
	task     = "0" + strings.Repeat("z", 24)
	taskName = "web.1." + task
	execID   = api.ExecID(task, strings.Repeat("a", 64))
	manager  = api.NodeIdentity{NodeID: "manager", Role: api.RoleManager}
	worker   = api.NodeIdentity{NodeID: "worker", Role: api.RoleWorker}
)

// users knows one token, an admin's.
type users struct {
	api.UsersClient
	proof *api.Proof
}

func (u users) Authenticate(_ context.Context, p *api.Proof, _ ...grpc.CallOption) (*api.User, error) {
	if !proto.Equal(p, u.proof) {
		return nil, errdefs.ErrUnauthenticated
	}
	return &api.User{Name: "ann", Roles: []string{api.UserAdmin}}, nil
}

// index knows one task, on the node "far".
type index struct{ Index }

func (index) Container(ref string) (api.TaskContainer, error) {
	if ref != taskName {
		return api.TaskContainer{}, errdefs.ErrNotFound
	}
	return api.TaskContainer{Name: ref, Task: task, NodeID: "far"}, nil
}

func (i index) OfTask(id string) (api.TaskContainer, bool) {
	t, _ := i.Container(taskName)
	return t, id == task
}

// newNode is a manager with a standalone container. The node "far" has the task, too, with an exec of ann.
func newNode(id string, handler http.HandlerFunc) (*Gateway, *Cluster) {
	c := &Cluster{
		NodeID: id, Manager: &Manager{Users: users{proof: api.NewProof(api.ProofSecret, []byte("good"))}, Index: index{}},
		Role: func(_ context.Context, n api.NodeIdentity) (string, error) { return n.NodeID, nil },
	}
	return New(Config{
		API: handler, Cluster: func() *Cluster { return c }, Emit: func(events.Message) {},
		Checkup:    func(context.Context, string) (any, error) { return checkup.Report{}, nil },
		ExecAuthor: func(ref string) (api.Author, bool) { return api.Author{User: "ann"}, ref == execID },
		TaskOf: func(ref string) (string, bool) {
			if ref == taskName && id == "far" {
				return task, true
			}
			return "", ref == "standalone"
		},
	}), c
}

func ok(http.ResponseWriter, *http.Request) {}

// peerConn stands for a connection whose handshake showed a node's certificate.
type peerConn struct {
	*net.TCPConn
	peer api.NodeIdentity
}

func (c peerConn) NetConn() net.Conn      { return c.TCPConn }
func (c peerConn) Peer() api.NodeIdentity { return c.peer }

type peerListener struct {
	net.Listener
	peer api.NodeIdentity
}

func (l peerListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return peerConn{c.(*net.TCPConn), l.peer}, nil
}

func serve(t *testing.T, entrance func(net.Listener) (net.Listener, http.Handler)) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l, handler := entrance(l)
	var wg sync.WaitGroup
	wg.Go(func() { _ = dockerapi.Serve(t.Context(), l, handler, nil) })
	t.Cleanup(wg.Wait)
	return l.Addr().String()
}

func servePeer(t *testing.T, g *Gateway, peer api.NodeIdentity) string {
	return serve(t, func(l net.Listener) (net.Listener, http.Handler) { return g.Peers(peerListener{l, peer}) })
}

func TestPeers(t *testing.T) {
	g, _ := newNode("far", ok)
	allowed := func(user string) http.Header {
		return http.Header{taskHeader: {task}, authorHeader: {`{"User":"` + user + `"}`}}
	}
	logs, token := "/containers/"+taskName+"/logs", http.Header{account.TokenHeader: {"good"}}
	for _, tc := range []struct {
		name   string
		peer   api.NodeIdentity
		path   string
		header http.Header
		want   int
	}{
		{"manager", manager, logs, allowed("ann"), 200},
		{"manager, standalone container", manager, "/containers/standalone/logs", allowed("ann"), 404},
		{"manager, no container", manager, "/swarm", allowed("ann"), 403},
		{"own exec", manager, "/exec/" + execID + "/json", allowed("ann"), 200},
		{"another's exec", manager, "/exec/" + execID + "/json", allowed("bob"), 404},
		{"worker as manager", worker, logs, allowed("ann"), 403},
		{"demoted manager", api.NodeIdentity{NodeID: "worker", Role: api.RoleManager}, logs, allowed("ann"), 403},
		{"worker's certificate alone", worker, logs, nil, 403},
		{"worker names an author", worker, logs, http.Header{authorHeader: {`{"User":"ann"}`}}, 403},
		{"worker lists services", worker, "/services", nil, 503},
		{"wrong token", worker, logs, http.Header{account.TokenHeader: {"bad"}}, 401},
		{"token", worker, logs, token, 200},
		{"token, standalone container", worker, "/containers/standalone/logs", token, 404},
		{"token, join tokens", worker, "/swarm", token, 403},
		{"manager, checkup", manager, "/skein/checkup/far", nil, 200},
		{"manager, listeners of a task", manager, "/skein/checkup/far?container=" + taskName, nil, 200},
		{"manager, listeners of a standalone container", manager, "/skein/checkup/far?container=standalone", nil, 404},
		{"demoted manager, checkup", api.NodeIdentity{NodeID: "worker", Role: api.RoleManager}, "/skein/checkup/far", nil, 403},
		{"token, checkup", worker, "/skein/checkup/far", token, 403},
		{"token, users", worker, "/skein/users", token, 403},
	} {
		req, _ := http.NewRequest(http.MethodGet, "http://"+servePeer(t, g, tc.peer)+tc.path, nil)
		req.Header = tc.header
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != tc.want || !resp.Close {
			t.Errorf("%s: status %d, want %d; connection closed: %v", tc.name, resp.StatusCode, tc.want, resp.Close)
		}
	}
}

// relayTo is the socket of a manager whose node "far" answers with handler.
func relayTo(t *testing.T, handler http.HandlerFunc) http.Handler {
	far, _ := newNode("far", handler)
	addr := servePeer(t, far, manager)
	g, c := newNode("manager", ok)
	g.cfg.ExecAuthor = func(string) (api.Author, bool) { return api.Author{}, false }
	c.DialNode = func(context.Context, string, string) (Conn, error) {
		conn, err := net.Dial("tcp", addr)
		tcp, _ := conn.(*net.TCPConn)
		return peerConn{TCPConn: tcp}, err
	}
	return g.Socket()
}

func TestRelay(t *testing.T) {
	socket := relayTo(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.RawQuery {
		case "redirect":
			http.Redirect(w, r, "/swarm", http.StatusTemporaryRedirect)
		case "large":
			w.Header().Set("Server", strings.Repeat("x", 2*maxAnswerHeader))
		default:
			fmt.Fprint(w, api.AuthorFrom(r.Context()), r.Header.Values(account.TokenHeader))
		}
	})
	for _, tc := range []struct{ query, token, want string }{
		{"", "good", "200 user ann []"}, {"", "", "401"}, {"redirect", "good", "503"}, {"large", "good", "503"},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/containers/"+taskName+"/json?"+tc.query, nil)
		r.Header = http.Header{account.TokenHeader: {tc.token}, authorHeader: {`{"User":"bob"}`}}
		socket.ServeHTTP(w, r)
		if got := fmt.Sprint(w.Code, w.Body); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%+v: got %.200s", tc, got)
		}
	}
}

// TestStreamWithoutUpgrade: raw clients send no Upgrade, and their input may come before the answer.
func TestStreamWithoutUpgrade(t *testing.T) {
	socket := relayTo(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, in, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		all, _ := io.ReadAll(in)
		fmt.Fprintf(conn, "got %s", all)
	})
	conn, err := net.Dial("tcp", serve(t, func(l net.Listener) (net.Listener, http.Handler) { return l, socket }))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintf(conn, "POST /containers/%s/attach HTTP/1.1\r\nHost: x\r\n\r\nearly", taskName)
	head := make([]byte, 1)
	if _, err := conn.Read(head); err != nil {
		t.Fatal(err)
	}
	conn.(*net.TCPConn).CloseWrite()
	if got, err := io.ReadAll(conn); !strings.HasSuffix(string(got), "\r\n\r\ngot early") {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestRemote(t *testing.T) {
	newCert := func() tls.Certificate {
		public, key, _ := ed25519.GenerateKey(nil)
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
		if err != nil {
			t.Fatal(err)
		}
		return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	}
	known, other := newCert(), newCert()
	g, c := newNode("manager", ok)
	c.Manager.Users = users{proof: api.NewProof(api.ProofCertificate, known.Certificate[0])}
	addr := serve(t, func(l net.Listener) (net.Listener, http.Handler) {
		return g.Remote(l, func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &other, nil })
	})
	for _, tc := range []struct {
		name  string
		certs []tls.Certificate
		want  int // 0: no handshake
	}{
		{"known", []tls.Certificate{known}, 200},
		{"unknown", []tls.Certificate{other}, 401},
		{"without its key", []tls.Certificate{{Certificate: known.Certificate, PrivateKey: other.PrivateKey}}, 0},
		{"none", nil, 0},
	} {
		client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true, Certificates: tc.certs}}}
		got := 0
		if resp, err := client.Get("https://" + addr + "/_ping"); err == nil {
			got = resp.StatusCode
			resp.Body.Close()
		}
		if got != tc.want {
			t.Errorf("certificate %s: status %d, want %d", tc.name, got, tc.want)
		}
	}
}
