// Package registry opens this node's registry to clients: its ports, who may come in, and the daemon's own way to it.
//
// A client needs a token, on loopback and from containers as well: it logs in with any user name and the token as password. The daemon itself
// speaks to the registry inside the process, so there is no credential that could reach whoever else listens on the port. In a cluster the
// registry is at the node's address as well, with the certificate of the node; managers know each other there by theirs. A port that is in use
// stops nothing; Problem says so. The package does not know images: the handler is handed in. Used by agent/images.
package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/net/netutil"
)

const (
	headerTimeout = 10 * time.Second // for a request's head; bodies have deadlines of their own
	idleTimeout   = 2 * time.Minute
	maxHeader     = 64 << 10
	maxConns      = 512 // at once on one address
	shutdownWait  = 2 * time.Second
)

// Config of a Server.
type Config struct {
	// Handler is the registry, which knows no users.
	Handler http.Handler
	// Port to listen on; 0: no client reaches the registry, not even the daemon's.
	Port int
	// Tokens are what clients log in with.
	Tokens *Tokens
	// AsOwner marks the context of the daemon's own requests.
	AsOwner func(context.Context) context.Context
	Logger  *slog.Logger
}

// Server serves the registry. Listen opens its port on loopback, Run does the work.
type Server struct {
	cfg   Config
	http  *http.Server
	own   *pipes
	local *http.Transport
	guest Guest // may be nil

	loopback []net.Listener
	cluster  atomic.Pointer[cluster] // nil: the node is in none

	mu       sync.Mutex
	problems map[string]error // why a port is not open, by address

	wg sync.WaitGroup // of listeners being served
}

// Listen opens the port on this machine's loopback addresses; nothing is answered before Run.
func Listen(cfg Config) *Server {
	s := &Server{cfg: cfg, own: newPipes(), problems: map[string]error{}}
	s.local = &http.Transport{DialContext: s.own.dial, DisableCompression: true, IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: 4}
	s.http = &http.Server{
		Handler: http.HandlerFunc(s.dispatch), ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: log.New(io.Discard, "", 0), // it is about clients that went away
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if _, ok := c.(*pipe); ok {
				return context.WithValue(ctx, ownKey{}, true)
			}
			return ctx
		},
	}
	if cfg.Port == 0 {
		return s
	}
	var err error
	s.loopback, err = listenLoopback(cfg.Port)
	s.note("localhost", err)
	return s
}

// Guest answers paths beside the registry's, and checks its clients itself.
type Guest interface {
	http.Handler
	Has(path string) bool
}

// Share lets g use the registry's port, so that the node needs no further one. Call it before Run.
func (s *Server) Share(g Guest) { s.guest = g }

func (s *Server) dispatch(w http.ResponseWriter, r *http.Request) {
	if s.guest != nil && s.guest.Has(r.URL.Path) {
		s.guest.ServeHTTP(w, r)
	} else {
		s.serve(w, r)
	}
}

// note remembers why the port of an address is not open; nil: it is.
func (s *Server) note(address string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.problems, address); err == nil {
		return
	}
	err = fmt.Errorf("the node's registry cannot be reached at %s: %w: free the port, or choose another one with --registry-port", address, err)
	s.problems[address] = err
	s.cfg.Logger.Warn("a port of the registry is not open; all else works", "err", err)
}

// listenLoopback opens a port on both loopback addresses, or on none: "localhost" may be either. A machine without IPv6 has one.
func listenLoopback(port int) ([]net.Listener, error) {
	var out []net.Listener
	for _, host := range []string{"127.0.0.1", "::1"} {
		l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		if host == "::1" && (errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)) {
			break
		}
		if err != nil {
			for _, o := range out {
				o.Close()
			}
			return nil, err
		}
		out = append(out, netutil.LimitListener(l, maxConns))
	}
	return out, nil
}

// Problem says why clients cannot reach the registry where they should; nil: they can.
func (s *Server) Problem() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(slices.Collect(maps.Values(s.problems))...)
}

// Run serves until ctx is done.
func (s *Server) Run(ctx context.Context) error {
	for _, l := range append(s.loopback, s.own) {
		s.serveOn(l)
	}
	<-ctx.Done()
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownWait)
	defer cancel()
	if s.http.Shutdown(end) != nil {
		s.http.Close() // clients begin again: of an upload nothing is kept
	}
	s.wg.Wait()
	s.local.CloseIdleConnections()
	return nil
}

func (s *Server) serveOn(l net.Listener) {
	s.wg.Go(func() {
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			s.cfg.Logger.Error("a port of the registry closed", "address", l.Addr(), "err", err)
		}
	})
}
