package outbound

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/site"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// TestCheck opens no connection.
func TestCheck(t *testing.T) {
	s := storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: "192.168.7.0/24, 10.1.1.1"})
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: "n", RpcAddr: "203.0.113.5:2377"}}})
	for refused, list := range map[bool]string{
		true:  "127.0.0.1 ::1 ::ffff:127.0.0.1 0.0.0.0 :: 169.254.1.1 fe80::1%eth0 10.1.1.2 172.17.0.2 fd00::1 100.64.0.1 224.0.0.1 203.0.113.5 64:ff9b::7f00:1 2002:7f00:1::",
		false: "203.0.113.6 2001:db8::1 192.168.7.9 10.1.1.1 64:ff9b::cb00:7106",
	} {
		for _, a := range strings.Fields(list) {
			s.View(func(tx store.ReadTx) {
				if err := Check(tx, netip.MustParseAddr(a)); errdefs.IsPermissionDenied(err) != refused {
					t.Errorf("%s: %v, want refused: %v", a, err, refused)
				}
			})
		}
	}
}

func TestPublicAddressBehindNAT(t *testing.T) {
	const public = "203.0.113.5"

	tests := []struct {
		name        string
		nodes       []string
		allowed     string
		wantRefused bool
	}{
		{name: "a lone machine", nodes: []string{"a"}, wantRefused: true},
		{name: "a larger cluster", nodes: []string{"a", "b"}, wantRefused: true},
		{name: "an admin has allowed it", nodes: []string{"a", "b"}, allowed: public},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: test.allowed})
			for i, id := range test.nodes {
				node := &api.NodeRecord{Id: id, Index: uint32(i + 1), Labels: map[string]string{site.LabelPublicAddress: public}}
				storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutNode{PutNode: node}})
			}

			s.View(func(tx store.ReadTx) {
				if err := Check(tx, netip.MustParseAddr(public)); errdefs.IsPermissionDenied(err) != test.wantRefused {
					t.Errorf("got %v, want refused: %v", err, test.wantRefused)
				}
			})
		})
	}
}

func TestNamesAndRedirects(t *testing.T) {
	inner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the internal server was reached") }))
	defer inner.Close()
	l, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	allowed := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.RedirectHandler(inner.URL, http.StatusFound)}}
	allowed.Start()
	defer allowed.Close()
	client := Client(storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: "127.0.0.2"}))
	for _, url := range []string{inner.URL, strings.Replace(inner.URL, "127.0.0.1", "localhost", 1), allowed.URL} {
		if _, err := client.Get(url); !errdefs.IsPermissionDenied(err) || strings.Contains(err.Error(), "127.0.0.2") {
			t.Errorf("%s: %v, want the internal address refused", url, err)
		}
	}
}
