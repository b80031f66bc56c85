package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"skein/manager/api/route"
)

// Strangers choose the server names. The rate of questions also bounds those that are open, and the answers that are remembered.
const (
	maxQuestions     = 20 // a second
	maxQuestionsEach = 5  // of them for one address, or one /64 of IPv6
	answerLife       = time.Minute
	silenceLife      = 5 * time.Second // for so long a question without an answer is not repeated
	maxWaiting       = 256             // handshakes
	firstUseWait     = headerTimeout - 2*time.Second
)

// domains gets customers' domains a certificate at their first handshake: it asks the app, and names those that it wants to the leader.
type domains struct {
	proxy   *Proxy
	waiting atomic.Int32

	mu        sync.Mutex
	questions map[string]*question
	second    time.Time // when the counts began
	count     int
	countOf   map[netip.Addr]int
}

type question struct {
	done   chan struct{}
	agreed bool
	until  time.Time // zero while it is open
}

func newDomains(p *Proxy) *domains {
	return &domains{proxy: p, questions: map[string]*question{}, countOf: map[netip.Addr]int{}}
}

// await returns when a host has a valid certificate, or will not have one in time for the handshake.
func (d *domains) await(hello *tls.ClientHelloInfo, host string) {
	if d.proxy.table.Load().asked(host) == nil {
		return
	}
	peer, _ := netip.ParseAddrPort(hello.Conn.RemoteAddr().String())
	q := d.question(host, peer.Addr().Unmap(), time.Now())
	defer d.waiting.Add(-1)
	if d.waiting.Add(1) > maxWaiting || q == nil {
		return
	}
	ctx, cancel := context.WithTimeout(hello.Context(), firstUseWait)
	defer cancel()
	for await(ctx, q.done); ctx.Err() == nil && q.agreed; {
		index := d.proxy.certs.index.Load()
		if isValid(d.proxy.certs.find(host)) {
			return
		}
		await(ctx, index.replaced)
	}
}

// question returns the open or remembered question for a host, or else asks. It returns nil if there were too many.
func (d *domains) question(host string, from netip.Addr, now time.Time) *question {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now.Sub(d.second) >= time.Second {
		d.second, d.count = now, 0
		clear(d.countOf)
		maps.DeleteFunc(d.questions, func(_ string, q *question) bool { return !q.until.IsZero() && now.After(q.until) })
	}
	if from.Is6() {
		from = netip.PrefixFrom(from, 64).Masked().Addr()
	}
	q := d.questions[host]
	if q == nil && d.count < maxQuestions && d.countOf[from] < maxQuestionsEach {
		d.count++
		d.countOf[from]++
		q = &question{done: make(chan struct{})}
		d.questions[host] = q
		go d.ask(host, q) // it ends within askTimeout, and serves the next handshake if this one's client leaves
	}
	return q
}

func (d *domains) ask(host string, q *question) {
	err, life := d.proxy.AskApp(context.Background(), host), answerLife
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.proxy.reportSoon()
	} else if !errors.Is(err, route.ErrDomainRefused) {
		d.proxy.cfg.Logger.Debug("the app does not say whether it wants a domain", "domain", host, "err", err)
		life = silenceLife
	}
	q.agreed, q.until = err == nil, time.Now().Add(life)
	close(q.done)
}

// agreed lists the domains that the app has wanted lately and that have no certificate yet.
func (d *domains) agreed() (list []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for host, q := range d.questions {
		switch {
		case !q.agreed:
		case isValid(d.proxy.certs.find(host)): // should the leader remove it, no handshake is to wait on the strength of this answer
			delete(d.questions, host)
		case time.Now().Before(q.until) && len(list) < route.MaxReportedDomains:
			list = append(list, host)
		}
	}
	return list
}
