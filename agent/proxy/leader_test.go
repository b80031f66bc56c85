package proxy

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"skein/agent"
	"skein/manager/api"
	"skein/manager/api/route"
	"skein/runtime/aligned"
)

// listeningLeader notes when reports arrive.
type listeningLeader struct {
	api.RoutesClient
	advice  *api.ProxyAdvice
	began   time.Time
	seconds []float64
}

func (l *listeningLeader) ReportProxy(context.Context, *api.ProxyReport, ...grpc.CallOption) (*api.ProxyAdvice, error) {
	l.seconds = append(l.seconds, time.Since(l.began).Seconds())
	return l.advice, nil
}

// emptyStore is the FD store of a node that opens no port.
type emptyStore struct{ FDStore }

func (emptyStore) ReleaseFD(context.Context, string) error { return nil }

// Each event comes after 2.5 s.
func TestWhenANodeReports(t *testing.T) {
	setService := func(s route.Service) func(*Proxy) {
		s.Routes = []route.Route{{Host: "shop.test", Path: "/"}}
		var tables agent.Tables
		tables.Mesh.Services = tables.Mesh.Services.With("web", serviceRecord("web", s))
		return func(p *Proxy) { p.set(context.Background(), tables, false) }
	}
	request := func(p *Proxy) {
		// The request finds no task. It would be urgent news if it were the first to wait.
		held := &p.table.Load().services["web"].traffic.held
		held.Add(1)
		defer held.Add(-1)
		p.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://shop.test/", nil))
	}
	eachSecond := []float64{0, 3, 4, 5, 6, 7, 8, 9, 10}
	for name, tc := range map[string]struct {
		event       func(*Proxy)
		comparisons map[string]*api.Comparison
		want        []float64
	}{
		"idle":            {func(*Proxy) {}, nil, []float64{0, 5, 10}},
		"urgent news":     {(*Proxy).reportSoon, nil, []float64{0, 2.5, 5, 10}},
		"a request":       {request, nil, []float64{0, 3, 4, 5, 10}},
		"a load balancer": {func(p *Proxy) { checkHealth(p, false) }, nil, eachSecond},
		"a plain update":  {setService(route.Service{Updating: true}), nil, []float64{0, 3, 4, 5, 10}},
		"a deploy":        {setService(route.Service{Updating: true}), map[string]*api.Comparison{"web": {}}, eachSecond},
		"a canary":        {setService(route.Service{Updating: true, Split: &route.Split{}}), nil, eachSecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(aligned.NextTurn(route.ReportIdle, 0))
			p := New(Config{Store: emptyStore{}})
			setService(route.Service{})(p)
			leader := &listeningLeader{advice: &api.ProxyAdvice{Given: true, Comparisons: tc.comparisons}, began: time.Now()}
			time.AfterFunc(2500*time.Millisecond, func() { tc.event(p) })
			ctx, cancel := context.WithTimeout(t.Context(), 10500*time.Millisecond)
			defer cancel()
			_ = p.report(ctx, leader, "node")
			if !slices.Equal(leader.seconds, tc.want) {
				t.Errorf("%s: reported after %v s, want %v", name, leader.seconds, tc.want)
			}
		})
	}
}
