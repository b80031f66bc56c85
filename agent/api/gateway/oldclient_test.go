package gateway

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/account"
)

func TestOldClientsAreRefused(t *testing.T) {
	const old = "Skein/0.9.0 (linux)"
	g, _ := newNode("far", ok)
	g.cfg.Version = "7.7.7"
	socket := serve(t, func(l net.Listener) (net.Listener, http.Handler) { return l, g.Socket() })
	logs := "/containers/" + taskName + "/logs"

	for _, test := range []struct {
		name, address, agent, path string
		header                     http.Header
		isRefused                  bool
	}{
		{name: "Docker's route", address: socket, agent: old, path: "/v1.50/services", isRefused: true},
		{name: "Skein's route", address: socket, agent: old, path: "/skein/deploys", isRefused: true},
		{name: "an object called version", address: socket, agent: old, path: "/services/version", isRefused: true},
		{name: "ping", address: socket, agent: old, path: "/_ping"},
		{name: "version", address: socket, agent: old, path: "/v1.50/version"},
		{name: "the previous release", address: socket, agent: "Skein/" + api.PreviousRelease + " (linux)", path: "/services"},
		{name: "another program", address: socket, agent: "Docker-Client/0.9.0 (linux)", path: "/services"},
		{name: "through a worker", address: servePeer(t, g, worker), agent: old, path: logs, header: http.Header{account.TokenHeader: {"good"}}, isRefused: true},
		{name: "allowed by a manager", address: servePeer(t, g, manager), agent: old, path: logs, header: http.Header{taskHeader: {task}, authorHeader: {"{}"}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			req, _ := http.NewRequest(http.MethodGet, "http://"+test.address+test.path, nil)
			if test.header != nil {
				req.Header = test.header
			}
			req.Header.Set("User-Agent", test.agent)

			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)

			want := http.StatusOK
			if test.isRefused {
				want = http.StatusUpgradeRequired
			}
			namesVersions := strings.Contains(string(body), "0.9.0") && strings.Contains(string(body), "install skein 7.7.7")
			if resp.StatusCode != want || namesVersions != test.isRefused {
				t.Errorf("status %d, want %d: %s", resp.StatusCode, want, body)
			}
		})
	}
}
