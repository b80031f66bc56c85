package diagnose

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
)

func (w *world) first(t *testing.T, dial Dial, name string) string {
	t.Helper()
	a, err := Why(t.Context(), w.get, &Ways{Dial: dial}, name)
	if err != nil || len(a.Checked) == 0 {
		t.Fatalf("%+v, %v", a, err)
	}
	return summary(a.Findings[:min(1, len(a.Findings))])
}

func TestEvidence(t *testing.T) {
	const volume = `{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"v","Target":"/data"}]}}`
	for name, c := range map[string]struct{ spec, evidence, log, want string }{
		"nothing":         {"{}", "{}", "ready", ""},
		"harmless counts": {volume, `{"Lookups":["wpad"],"FailedConnects":99,"UID":5,"Mounts":[{"Target":"/data","Mode":2147484141,"Empty":true}]}`, "ready", ""},
		"throttled":       {`{"Resources":{"Limits":{"NanoCPUs":100000000}}}`, `{"Periods":100,"Throttled":90}`, "", "problem throttled $ skein service update --limit-cpu 0.2 web"},
		"a kill long ago": {"{}", `{"MemoryKills":1}`, "", "advice memory-kill $ skein service update --limit-memory 128M web"},
		"open files":      {"{}", `{"Files":64,"MaxFiles":64}`, "Too many open files", "problem open-files $ skein service update --ulimit-add nofile=256 web"},
		"mount":           {volume, "{}", "open /data/db: permission denied", "problem mount-permission $"},
		"beside a mount":  {volume, "{}", "open /database/db: permission denied", "advice log $"},
		"secret":          {"{}", "{}", "open /run/secrets/$(x): no such file", `problem secret $ skein service update --secret-add source="${SECRET:?}",target="${FILE:?}" web`},
		"other network":   {"{}", `{"Lookups":["db"]}`, "getaddrinfo ENOTFOUND", "problem no-shared-network $ skein service update --network-add back web"},
		"no look-up":      {"{}", "{}", "FileNotFoundError", "advice log $"},
		"access log":      {"{}", "{}", `"GET /error HTTP/1.1" 200 5`, ""},
		"scanned Django":  {"{}", "{}", "Not Found: /wp-login.php", ""},
		"scanned nginx":   {volume, "{}", `[error] 7#7: *1 open() "/data/x" failed (2: No such file or directory), client: 10.0.0.2`, ""},
		"capitals":        {"{}", "{}", "queue is EMPTY", ""},
		"unknown name":    {"{}", `{"Lookups":["cache"]}`, "getaddrinfo ENOTFOUND", "problem lookup $"},
		"localhost":       {"{}", "{}", "connect ECONNREFUSED 127.0.0.1:5432", "problem localhost $"},
	} {
		w, db := newWorld(), &swarm.Service{}
		set(db, `{"ID":"db","Spec":{"Name":"db","TaskTemplate":{"Networks":[{"Target":"back"}]}}}`)
		set(&w.tasks[0].Spec, c.spec)
		w.tasks[0].Spec.ContainerSpec.TTY = true // its log is plain text
		w.paths["/services"], w.paths[checkup.Path+"/id-a/task"], w.paths["/tasks/t0/logs"] = []*swarm.Service{&w.web, db}, c.evidence, strings.Repeat(c.log+"\n", often)
		if got := w.first(t, nil, "web"); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestProbes(t *testing.T) {
	for name, c := range map[string]struct {
		statuses               []int
		location, closed, want string
		grpc                   bool
	}{
		"well":              {statuses: []int{200}},
		"a login elsewhere": {statuses: []int{302}, location: "https://login.test/"},
		"nothing at /":      {statuses: []int{404}, want: "advice probe $"},
		"tasks differ":      {statuses: []int{200, 403}, want: "problem probe $"},
		"bad gateway":       {statuses: []int{502}, want: "problem probe $"},
		"only gRPC":         {statuses: []int{502}, grpc: true},
		"loop":              {statuses: []int{302}, location: "/", want: "problem redirect $"},
		"its own port":      {statuses: []int{302}, location: "http://a.test:8080/", want: "problem redirect $"},
		"firewall":          {statuses: []int{200}, closed: "192.0.2.2:80", want: "problem node-closed $"},
	} {
		var count atomic.Int64
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if c.grpc && r.ProtoMajor == 2 {
				w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
				return
			}
			w.Header().Set("Location", c.location)
			w.WriteHeader(c.statuses[int(count.Add(1))%len(c.statuses)])
		}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetHTTP1(true)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
		t.Cleanup(server.Close)
		w := newWorld()
		w.nodes[0].Status.Addr, w.nodes[1].Status.Addr, w.nodes[2].Status.Addr = "192.0.2.1", "192.0.2.2", "127.0.0.1"
		w.web.Spec.Labels = map[string]string{"skein.routes": "a.test:8080"}
		w.paths["/skein/routes"] = `[{"Name":"a.test","Host":"a.test","Path":"/","Port":8080,"ServiceID":"web"}]`
		got := w.first(t, func(_ context.Context, network, address string) (net.Conn, error) {
			if address != "192.0.2.1:80" && address != "192.0.2.2:80" {
				t.Errorf("%s: it calls %s", name, address)
			}
			if address == c.closed {
				return nil, &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
			}
			return net.Dial(network, server.Listener.Addr().String())
		}, "https://A.test/x")
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
