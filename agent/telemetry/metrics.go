// This file serves a node's /metrics and its health endpoints, and decides who may read them. It measures nothing between scrapes.

// Package telemetry offers a node's metrics and sends its traces.
package telemetry

import (
	"context"
	"crypto/subtle"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"skein/agent/connlimit"
	"skein/manager/api/metric"
)

const (
	maxConns       = 256
	maxHeaderBytes = 16 << 10
	readTimeout    = 5 * time.Second // also of an idle connection
	writeTimeout   = 20 * time.Second
)

// Config of a Server.
type Config struct {
	// Token is needed for /metrics over TCP. Without one, only loopback is served.
	Token string
	// Collect adds the node's samples. It is called by one scrape at a time.
	Collect func(context.Context, *metric.Set)
	// Checks are the health endpoints by path. Anybody may ask them.
	Checks map[string]func() bool
	Logger *slog.Logger
}

// Server answers scrapes and health checks.
type Server struct {
	cfg            Config
	turn           chan struct{} // full while a scrape collects
	requests, open atomic.Int64  // of the API
}

// New returns a server that listens nowhere.
func New(cfg Config) *Server { return &Server{cfg: cfg, turn: make(chan struct{}, 1)} }

// Has reports whether the server answers a path.
func (s *Server) Has(path string) bool { return path == "/metrics" || s.cfg.Checks[path] != nil }

// OnSocket adds the server's paths to the handler of the API socket, whose clients need no token.
func (s *Server) OnSocket(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.Has(r.URL.Path) {
			s.answer(w, r)
		} else {
			api.ServeHTTP(w, r)
		}
	})
}

// Count counts the requests to a handler of the API.
func (s *Server) Count(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		s.open.Add(1)
		defer s.open.Add(-1)
		api.ServeHTTP(w, r)
	})
}

// ServeHTTP answers a request that came over TCP.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch private := r.URL.Path == "/metrics"; {
	case !s.Has(r.URL.Path):
		http.NotFound(w, r)
	case private && s.cfg.Token == "" && !isLocal(r):
		http.Error(w, "metrics are served only to localhost unless the daemon has --metrics-token-file", http.StatusForbidden)
	case private && s.cfg.Token != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+s.cfg.Token)) != 1:
		w.Header().Set("WWW-Authenticate", "Bearer")
		http.Error(w, "want the token of --metrics-token-file as: Authorization: Bearer TOKEN", http.StatusUnauthorized)
	default:
		s.answer(w, r)
	}
}

// isLocal also checks the host that was asked for: a web page can point a name of its own at loopback.
func isLocal(r *http.Request) bool {
	from, _ := netip.ParseAddrPort(r.RemoteAddr)
	host := (&url.URL{Host: r.Host}).Hostname()
	return from.Addr().IsLoopback() && (host == "localhost" || net.ParseIP(host).IsLoopback())
}

// answer takes any method: HAProxy checks with OPTIONS.
func (s *Server) answer(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	switch check := s.cfg.Checks[r.URL.Path]; {
	case check == nil:
		s.scrape(w, r)
	case check():
		_, _ = io.WriteString(w, "ok\n")
	default:
		http.Error(w, "not ready: see docker info on this node", http.StatusServiceUnavailable)
	}
}

func (s *Server) scrape(w http.ResponseWriter, r *http.Request) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-r.Context().Done():
		return
	}
	set := metric.NewSet()
	s.cfg.Collect(r.Context(), set)
	set.Add("skein_api_requests_total", "Requests of clients to this node's API.", float64(s.requests.Load()))
	set.Add("skein_api_open_requests", "Requests to this node's API that are being answered, streams included.", float64(s.open.Load()))
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)) // the next scrape waits for this one
	promhttp.HandlerFor(prometheus.Gatherers{set, prometheus.DefaultGatherer}, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, ErrorLog: slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelWarn),
	}).ServeHTTP(w, r)
}

// Serve answers on l until ctx is done or l fails. It always returns an error.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	bounded := connlimit.New(l, maxConns, nil)
	server := &http.Server{
		Handler: s, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, MaxHeaderBytes: maxHeaderBytes,
		ErrorLog: slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug), ConnState: bounded.ConnState,
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	return server.Serve(bounded)
}
