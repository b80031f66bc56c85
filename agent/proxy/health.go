package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
)

const (
	// healthPath is answered for any host, and for none.
	healthPath = "/.well-known/skein/health"
	// adviceLife is the longest time between two answers of a leader that works.
	adviceLife = route.ReportIdle + reportWait
	// checkedWithin is the longest interval of a load balancer's checks that this node reckons with.
	checkedWithin = time.Minute
	// shutdownNotice is how long the health path fails before the ports close. HAProxy's defaults need 6 s.
	shutdownNotice = 10 * time.Second
)

// The reasons for which the health path fails. Strangers can read them.
var (
	errShutsDown      = errors.New("this node is about to shut down or reboot")
	errCutOff         = errors.New("this node cannot reach the other nodes")
	errStale          = errors.New("this node cannot follow changes of its routes")
	errNoCertificates = errors.New("this node has not got its certificates yet")
)

// advice is the leader's last answer to a report. It is zero before the first.
type advice struct {
	*api.ProxyAdvice
	at          time.Time
	knowsCutOff bool // the report said that this node is cut off
}

// healthState is what the health path goes by, beside the table and the advice.
type healthState struct {
	isolated  atomic.Bool // no other node answers through the tunnel
	retiring  atomic.Bool
	checkedAt atomic.Pointer[time.Time] // nil: never

	needsProbes chan struct{} // capacity 1: a route has come to depend on other nodes
	probed      chan struct{} // closed when isolated has first been measured
	probedOnce  sync.Once
}

// checked reports whether a load balancer seems to watch this node.
func (h *healthState) checked() bool {
	at := h.checkedAt.Load()
	return at != nil && time.Since(*at) < checkedWithin
}

// standing is all that decides whether a load balancer should send clients to this node.
type standing struct {
	advice            *api.ProxyAdvice // nil: no leader answers
	retiring          bool
	cutOff            bool // it is isolated, and a route has all its tasks on other nodes
	hasTask           bool // of any route
	lacksCertificates bool
	stale             bool
}

// fault returns why clients are better off at another node, or nil.
func (s standing) fault() error {
	switch {
	case s.advice.GetGiven() && !s.advice.GetOthersServe():
		return nil // the last node stays in rotation, whatever is wrong with it
	case s.retiring, s.advice.GetRebooting():
		return errShutsDown
	case s.cutOff && s.advice.GetOthersServe():
		return errCutOff
	case s.cutOff && s.advice == nil && !s.hasTask:
		// Without a leader the node cannot tell its own fault from the death of all others. So it stays while it can answer anything.
		return errCutOff
	case s.stale && s.advice.GetOthersServe():
		return errStale
	case s.lacksCertificates:
		return errNoCertificates
	}
	return nil
}

func (p *Proxy) standing(https bool) standing {
	where, last := p.table.Load().whereabouts, p.advice.Load()
	s := standing{retiring: p.health.retiring.Load(), cutOff: p.cutOff(), hasTask: where.readyHere, stale: p.stale()}
	if time.Since(last.at) < adviceLife {
		s.advice = last.ProxyAdvice
		// Advice from before the fault may count on a node whose death is the fault.
		s.cutOff = s.cutOff && last.knowsCutOff
	}
	// Keys do not survive a reboot. A node on which a task still runs has not rebooted, and so has them.
	s.lacksCertificates = https && last.at.IsZero() && len(p.certs.index.Load().names) == 0 && where.readyElsewhere
	return s
}

// stale reports whether the node's disk hangs. The agent records each table before it applies it, so the routes may lead to tasks that
// are gone.
func (p *Proxy) stale() bool {
	return p.cfg.Conditions != nil && p.cfg.Conditions().Has(api.NodeCondition_DISK_STALLED)
}

// serveHealth tells a load balancer whether to send clients to this node. An app that is down is down on all nodes, and changes nothing.
func (p *Proxy) serveHealth(w http.ResponseWriter, r *http.Request) {
	p.health.checkedAt.Store(new(time.Now()))
	wake(p.activity)
	if where := p.table.Load().whereabouts; where.needsOthers && !where.readyHere {
		// A node that has just booted must not draw clients before it knows that it reaches their tasks.
		await(r.Context(), p.health.probed)
	}
	w.Header().Set("Cache-Control", "no-store")
	if err := p.standing(r.TLS != nil).fault(); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}

// announceShutdown fails the health path, and goes on serving until a load balancer has had the time to notice.
func (p *Proxy) announceShutdown(ctx context.Context) {
	p.health.retiring.Store(true)
	p.reportSoon()
	if !p.health.checked() || p.standing(false).fault() == nil {
		return
	}
	p.cfg.Logger.Info("failing the health path, and waiting for load balancers to notice", "wait", shutdownNotice)
	await(ctx, time.After(shutdownNotice))
}

// leaving reports whether clients should make their next connection anew, so that a load balancer can lead it to another node.
func (p *Proxy) leaving() bool {
	return p.ports.closing.Load() || p.health.retiring.Load()
}
