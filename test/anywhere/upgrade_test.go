package anywhere

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/site"
	"skein/test/lib/lab"
)

// An upgrade encrypts a plain cluster that never chose, but only if no relay is needed for that.
func TestUpgradeEncrypts(t *testing.T) {
	t.Parallel()
	r := &rig{lab.New(t, "au", 1, 1), t}
	r.deploy(0, "")
	r.allConnect()
	upgrade := "skein -H unix://" + r.claimKernelWireGuard() + " upgrade --exec false " + r.Binary
	expect := func(line string, texts ...string) {
		t.Helper()
		out, err := r.tryWithin(3*time.Minute, 0, line)
		t.Logf("%s\n%s", line, out)
		for _, text := range texts {
			if err != nil || !strings.Contains(out, text) {
				t.Fatalf("want success and %q, got %v", text, err)
			}
		}
	}

	expect(upgrade, "Traffic between the nodes is plain text") // "skein dev" has chosen that
	r.run(0, "skein cluster unset encryption")
	r.refused(0, "skein doctor --offline", "in plain text")
	expect(upgrade+" --plan", "The last step encrypts")

	worker := r.Nodes[1].Namespace
	r.sh(worker, `nft 'table ip closed {
		chain in { type filter hook input priority -10; iifname eth0 udp dport 51840 drop; }
		chain out { type filter hook postrouting priority -10; oifname eth0 udp dport 51840 drop; }
	}'`)
	r.underLoad("the switch and its reversal", func() {
		expect(upgrade, "had to relay", "Open UDP 51840", "Traffic between the nodes is plain text")
		r.pathsAre(all("plain"))
	})
	if labels := r.run(0, "skein cluster ls"); strings.Contains(labels, "encryption") {
		t.Fatalf("the reversal has left a choice:\n%s", labels)
	}

	r.sh(worker, "nft delete table ip closed")
	r.underLoad("the switch", func() {
		expect(upgrade, "Traffic between the nodes is encrypted")
		r.pathsAre(all("direct"))
	})

	r.run(0, "skein cluster unset encryption")
	r.unreadable(r.allConnect)
}

// claimKernelWireGuard returns the socket of a proxy to the first node, through which all nodes seem to have the kernel's WireGuard.
func (r *rig) claimKernelWireGuard() (socket string) {
	proxy := &httputil.ReverseProxy{
		Rewrite: func(request *httputil.ProxyRequest) {
			request.Out.URL.Scheme = "http"
			request.Out.URL.Host = "daemon"
		},
		Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", r.Nodes[0].Socket)
		}},
		ModifyResponse: addKernelWireGuard,
	}

	socket = filepath.Join(r.t.TempDir(), "sock")
	listener, err := net.Listen("unix", socket)
	r.must(err)
	server := &http.Server{Handler: proxy, ReadHeaderTimeout: lab.Patience}
	r.t.Cleanup(func() { server.Close() })
	go func() { _ = server.Serve(listener) }() // ends with the test
	return socket
}

func addKernelWireGuard(response *http.Response) error {
	if response.StatusCode != http.StatusOK || !strings.HasSuffix(response.Request.URL.Path, "/nodes") {
		return nil
	}
	defer response.Body.Close()

	var nodes []swarm.Node
	if err := json.NewDecoder(response.Body).Decode(&nodes); err != nil {
		return err
	}
	for i := range nodes {
		engine := &nodes[i].Description.Engine
		engine.Plugins = append(engine.Plugins, site.KernelWireGuard)
	}

	body, err := json.Marshal(nodes)
	response.Body = io.NopCloser(bytes.NewReader(body))
	response.Header.Del("Content-Length")
	return err
}
