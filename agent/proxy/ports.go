package proxy

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"skein/agent/connlimit"
	"skein/agent/proxy/unread"
	"skein/manager/api"
	"skein/manager/api/route"
	"skein/runtime/immutable"
)

const (
	headerTimeout = 20 * time.Second // for the TLS handshake, and for the header of a request
	clientIdle    = 3 * time.Minute  // longer than browsers and load balancers commonly keep an idle connection
	connsCeiling  = 32768            // of one port
	portRetry     = 5 * time.Second
	portQuiet     = 15 * time.Second       // a port is left to its program for so long after it was last seen: that may be restarting
	closeNotice   = 250 * time.Millisecond // busy clients are told to close in their next answer, which loses no request
	closeWait     = 3 * time.Second
	storeWait     = 10 * time.Second // for the FD store
)

// ports keeps the HTTP and HTTPS ports open while they are wanted and nobody else has them.
type ports struct {
	cfg      Config
	handler  http.Handler
	tls      *tls.Config
	changed  func() // the problems are others
	listen   func(port int) (*net.TCPListener, error)
	maxConns int
	unread   *unread.Budget
	trusted  func(netip.Addr) bool // may take all connections
	balancer func(netip.Addr) bool // may use the PROXY protocol
	https    atomic.Bool           // that port is served
	closing  atomic.Bool
	running  sync.WaitGroup

	mu       sync.Mutex
	all      [2]port
	wanted   bool
	services immutable.Map[string, *api.ServiceEndpoint]
	retry    *time.Timer
}

type port struct {
	number   int
	listener net.Listener // nil: not served
	server   *http.Server
	released bool      // the FD store does not have it
	problem  string    // why it is not served
	heldAt   time.Time // when a program was last seen on it
}

func (p *port) storeName() string { return fmt.Sprintf("proxy/%d/tcp", p.number) }

func newPorts(cfg Config, handler http.Handler, tlsConfig *tls.Config, changed func()) *ports {
	files := unix.Rlimit{Cur: 1024}
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &files)
	return &ports{
		cfg: cfg, handler: handler, tls: tlsConfig, changed: changed, all: [2]port{{number: route.HTTPPort}, {number: route.HTTPSPort}},
		listen:   func(port int) (*net.TCPListener, error) { return net.ListenTCP("tcp", &net.TCPAddr{Port: port}) },
		maxConns: int(min(files.Cur/8, connsCeiling)), // two ports, and as many to tasks: half of the daemon's descriptors
		unread:   newUnreadBudget(cfg),
	}
}

// set opens or closes the ports. services are those of the mesh table.
func (ps *ports) set(ctx context.Context, wanted bool, services immutable.Map[string, *api.ServiceEndpoint]) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.wanted, ps.services = wanted, services
	ps.reconcile(ctx)
}

func (ps *ports) reconcile(ctx context.Context) {
	if ps.closing.Load() {
		return
	}
	for i := range ps.all {
		switch p := &ps.all[i]; {
		case !ps.wanted:
			ps.release(ctx, p)
		case p.listener == nil:
			ps.note(p, ps.open(ctx, p))
		}
	}
	ps.https.Store(ps.all[1].listener != nil)
}

// note records why a port is not served, and has it tried again.
func (ps *ports) note(p *port, problem string) {
	if problem != p.problem {
		if p.problem = problem; problem != "" {
			ps.cfg.Logger.Warn("routes are not served on a port of this node", "err", problem)
		}
		ps.changed()
	}
	if problem == "" || ps.retry != nil {
		return
	}
	ps.retry = time.AfterFunc(portRetry, func() {
		ctx, cancel := context.WithTimeout(context.Background(), storeWait)
		defer cancel()
		ps.mu.Lock()
		defer ps.mu.Unlock()
		ps.retry = nil
		ps.reconcile(ctx)
	})
}

// open serves a port, with the last daemon's socket if there is one, or says why it cannot.
func (ps *ports) open(ctx context.Context, p *port) (problem string) {
	l, err := ps.kept(ctx, p)
	if l == nil && err == nil {
		if problem := ps.taken(ctx, p); problem != "" {
			return problem
		}
		l, err = ps.listen(p.number)
	}
	if err == nil {
		p.released = false
		if err = withFD(l, func(fd int) error { return ps.cfg.Store.StoreFD(ctx, p.storeName(), fd) }); err != nil {
			l.Close()
		}
	}
	if err != nil {
		return fmt.Sprintf("port %d cannot be opened: %v", p.number, err)
	}
	ps.serve(p, l)
	return ""
}

func (ps *ports) kept(ctx context.Context, p *port) (*net.TCPListener, error) {
	f, err := loadFile(ctx, ps.cfg.Store, p.storeName())
	if f == nil {
		return nil, err
	}
	defer f.Close()
	l, err := net.FileListener(f)
	tcp, _ := l.(*net.TCPListener)
	return tcp, err
}

// loadFile returns nil if the store has no such name.
func loadFile(ctx context.Context, store FDStore, name string) (*os.File, error) {
	fds, err := store.LoadFDs(ctx, name)
	if fd, ok := fds[name]; ok {
		return os.NewFile(uintptr(fd), name), nil
	}
	return nil, err
}

// taken names who has a port. Published ports have no socket, so a bind would not tell.
func (ps *ports) taken(ctx context.Context, p *port) (problem string) {
	for s := range ps.services.Values() {
		for _, c := range s.Ports {
			if c.Protocol == "tcp" && int(c.Published) == p.number {
				problem = max(problem, fmt.Sprintf("port %d is published by service %s", p.number, s.Name))
			}
		}
	}
	if problem != "" {
		return problem
	}
	if time.Since(p.heldAt) < portRetry/2 { // tables may change many times a second
		return p.problem
	}
	info, err := ps.cfg.HostInfo(ctx)
	if err != nil {
		return fmt.Sprintf("port %d cannot be checked: %v", p.number, err)
	}
	for _, u := range info.Ports {
		if u.Protocol == "tcp" && int(u.Port) == p.number {
			p.heldAt = time.Now()
			return fmt.Sprintf("port %d is in use by %s", p.number, u.Holder)
		}
	}
	if time.Since(p.heldAt) < portQuiet {
		return p.problem
	}
	return ""
}

func (ps *ports) serve(p *port, tcp *net.TCPListener) {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	bounded := connlimit.New(timeoutListener{tcp}, ps.maxConns, ps.trusted)
	server := &http.Server{
		Handler: ps.handler, Protocols: &protocols, ReadHeaderTimeout: headerTimeout, IdleTimeout: clientIdle, MaxHeaderBytes: maxHeaderBytes, ErrorLog: silent,
		ConnState: bounded.ConnState, ConnContext: withConn, HTTP2: http2Config(),
	}
	var l net.Listener = gatheringListener{balancedListener{bounded, ps.balancer}, ps.unread}
	if p.number == route.HTTPSPort {
		l = tls.NewListener(l, ps.tls)
	}
	p.listener, p.server = l, server
	ps.running.Go(func() { _ = server.Serve(l) }) // it ends when l is closed
}

// release gives a port up for good.
func (ps *ports) release(ctx context.Context, p *port) {
	ps.stop(p)
	p.problem, p.heldAt = "", time.Time{}
	if !p.released {
		p.released = ps.cfg.Store.ReleaseFD(ctx, p.storeName()) == nil
	}
}

// stop accepts no more connections, and ends those that there are in the background.
func (ps *ports) stop(p *port) {
	if p.listener == nil {
		return
	}
	p.listener.Close()
	server := p.server
	p.listener, p.server = nil, nil
	ps.running.Go(func() {
		time.Sleep(closeNotice)
		ctx, cancel := context.WithTimeout(context.Background(), closeWait)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			server.Close()
		}
	})
}

// close leaves the sockets to the FD store.
func (ps *ports) close() {
	defer ps.running.Wait()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for i := range ps.all {
		ps.stop(&ps.all[i])
	}
	ps.closing.Store(true)
}

func (ps *ports) problems() (list []string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.all {
		if p.problem != "" {
			list = append(list, p.problem)
		}
	}
	return list
}

// timeoutListener drops clients that stop reading, which could else stay as long as they like.
type timeoutListener struct{ *net.TCPListener }

// Accept implements net.Listener.
func (l timeoutListener) Accept() (net.Conn, error) {
	c, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	_ = setUserTimeout(c, clientIdle)
	return c, nil
}
