package proxy

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"skein/agent"
	"skein/manager/api"
	"skein/manager/api/route"
	"skein/runtime/immutable"
)

func checkHealth(p *Proxy, https bool) int {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, healthPath, nil)
	if https {
		r.TLS = &tls.ConnectionState{}
	}
	p.ServeHTTP(w, r)
	return w.Code
}

// The node under test is the first of three.
func TestHealthPath(t *testing.T) {
	task := func(service string, node uint32, state string) *api.TaskEndpoint {
		return &api.TaskEndpoint{ServiceId: service, NodeIndex: node, State: state}
	}
	type tasks = map[string]*api.TaskEndpoint
	var (
		remote = tasks{"1": task("web", 2, stateReady)}
		lost   = tasks{"1": task("web", 2, "lost")}
		local  = tasks{"1": task("web", 2, stateReady), "2": task("web", 1, stateReady)}
		mixed  = tasks{"1": task("web", 2, stateReady), "2": task("api", 1, stateReady)}
		all    = []uint32{2, 3}
		others = &api.ProxyAdvice{Given: true, OthersServe: true}
	)
	for name, tc := range map[string]struct {
		tasks  tasks
		silent []uint32
		advice *api.ProxyAdvice
		https  bool
		want   int
	}{
		"no leader":                         {remote, nil, nil, false, 200},
		"the app has no task":               {nil, all, nil, false, 200},
		"the app's node is dead":            {lost, []uint32{2}, others, false, 200},
		"the app's node and the leader are": {lost, []uint32{2}, nil, true, 200},
		"cut off":                           {lost, all, nil, false, 503},
		"cut off with a task":               {mixed, all, nil, false, 200},
		"blocked tunnel":                    {remote, all, others, false, 503},
		"blocked with a task of each route": {local, all, others, false, 200},
		"blocked with a task of one route":  {mixed, all, others, false, 503},
		"all tunnels are blocked":           {remote, all, &api.ProxyAdvice{Given: true}, false, 200},
		"blocked under an older leader":     {remote, all, &api.ProxyAdvice{}, false, 200},
		"rebooting":                         {local, nil, &api.ProxyAdvice{Given: true, OthersServe: true, Rebooting: true}, false, 503},
		"the last node is rebooting":        {local, nil, &api.ProxyAdvice{Given: true, Rebooting: true}, false, 200},
		"booted without keys":               {remote, nil, nil, true, 503},
		"the cluster has no certificate":    {remote, nil, others, true, 200},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := New(Config{Silent: func(_ context.Context, asked []uint32) ([]uint32, error) {
				return slices.DeleteFunc(slices.Clone(asked), func(n uint32) bool { return !slices.Contains(tc.silent, n) }), nil
			}})
			mesh := agent.Table{Endpoints: immutable.From(tc.tasks), Nodes: immutable.From(map[uint32]*api.NodeEndpoint{1: {}, 2: {}, 3: {}})}
			for _, id := range []string{"web", "api"} {
				mesh.Services = mesh.Services.With(id, serviceRecord(id, route.Service{}))
			}
			p.table.Store(&table{whereabouts: build(agent.Tables{NodeIndex: 1, Mesh: mesh}).whereabouts()})
			go p.watchTunnel(t.Context())
			synctest.Wait()
			if tc.advice != nil {
				p.advice.Store(&advice{ProxyAdvice: tc.advice, at: time.Now(), knowsCutOff: p.cutOff()})
			}
			if got := checkHealth(p, tc.https); got != tc.want {
				t.Errorf("%s: got %d, want %d", name, got, tc.want)
			}
		})
	}
}

func TestHungDiskFailsTheHealthPath(t *testing.T) {
	for _, tc := range []struct {
		kind        api.NodeCondition_Kind
		othersServe bool
		want        int
	}{
		{api.NodeCondition_DISK_STALLED, true, 503},
		{api.NodeCondition_DISK_STALLED, false, 200},
		{api.NodeCondition_DISK_FULL, true, 200},
	} {
		p := New(Config{Conditions: func() api.Conditions { return api.Conditions{{Kind: tc.kind}} }})
		p.advice.Store(&advice{ProxyAdvice: &api.ProxyAdvice{Given: true, OthersServe: tc.othersServe}, at: time.Now()})
		if got := checkHealth(p, false); got != tc.want {
			t.Errorf("%v, others serve: %v: got %d, want %d", tc.kind, tc.othersServe, got, tc.want)
		}
	}
}

func TestFirstCheckWaitsForTheProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Config{Silent: func(ctx context.Context, asked []uint32) ([]uint32, error) {
			await(ctx, time.After(2*time.Second))
			return asked, nil
		}})
		p.table.Store(&table{whereabouts: whereabouts{needsOthers: true, hosts: []uint32{2}}})
		go p.watchTunnel(t.Context())
		if got := checkHealth(p, false); got != http.StatusServiceUnavailable {
			t.Errorf("got %d", got)
		}
	})
}

func TestShutdownIsAnnounced(t *testing.T) {
	for name, tc := range map[string]struct {
		checked, othersServe bool
		wait                 time.Duration
		status               int
	}{
		"behind a load balancer": {true, true, shutdownNotice, 503},
		"nobody checks":          {false, true, 0, 503},
		"the only node":          {true, false, 0, 200},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := New(Config{Logger: slog.New(slog.DiscardHandler)})
			began := time.Now()
			p.advice.Store(&advice{ProxyAdvice: &api.ProxyAdvice{Given: true, OthersServe: tc.othersServe}, at: began})
			if tc.checked {
				checkHealth(p, false)
			}
			waited := make(chan time.Duration)
			go func() {
				p.announceShutdown(t.Context())
				waited <- time.Since(began)
			}()
			synctest.Wait()
			status := checkHealth(p, false)
			if wait := <-waited; status != tc.status || wait != tc.wait {
				t.Errorf("%s: answered %d for %v, want %d for %v", name, status, wait, tc.status, tc.wait)
			}
		})
	}
}
