package transport_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"skein/agent/cluster/identity/identitytest"
	"skein/agent/cluster/transport"
	"skein/manager/api"
)

func TestNodesIgnoreTheHTTPProxy(t *testing.T) {
	// Go reads the proxy's variables once, so the nodes need a process of their own.
	const inChild = "SKEIN_TEST_BEHIND_PROXY"
	if os.Getenv(inChild) != "" {
		callNodeFromBehindProxy(t)
		return
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the proxy got %s %s", r.Method, r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), inChild+"=1", "HTTPS_PROXY="+proxy.URL, "NO_PROXY=registry.example")
	if output, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
}

func callNodeFromBehindProxy(t *testing.T) {
	node := identitytest.New(t).Identity(t, api.RoleManager)
	addr := serveGreeting(t, transport.Config{Addr: "127.0.0.1:0", NodeID: node.NodeID(), Server: node.ServerTLS(), Client: node.ClientTLS("")})
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	// Go exempts 127.0.0.1 from the proxy, but not this other address of the same listener.
	conn, err := transport.DialGRPC(net.JoinHostPort("0.0.0.0", port), node.ClientTLS(""))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Invoke(t.Context(), "/s/hi", &api.Object{}, &api.Empty{}); err != nil {
		t.Error(err)
	}
}
