package netns

import (
	"sync"
	"time"

	"skein/overlay/link"
)

const (
	// PoolSize namespaces of each kind are kept ready, enough for a usual burst of starts. One takes about 100 KiB of kernel memory.
	PoolSize = 4
	// refillDelay leaves the machine to the container that took a namespace.
	refillDelay = 20 * time.Millisecond
)

// Pool keeps new namespaces ready, of each kind that was asked for. The zero value is ready for concurrent use.
type Pool struct {
	mu     sync.Mutex
	ready  map[Kind][]*Namespace
	timer  *time.Timer // of the refill that is due, nil without
	closed bool
	work   sync.WaitGroup
}

// Ensure opens the namespace mounted at path, or mounts a new one there.
func (p *Pool) Ensure(path string, k Kind) (*Namespace, error) {
	ns, err := link.OpenNS(path)
	if err == nil {
		return connect(ns)
	}
	n := p.take(k)
	if n == nil {
		if n, err = newNamespace(Kind{IPv6: k.IPv6}); err != nil {
			return nil, err
		}
	}
	if err := n.NS.Mount(path); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// Ready counts the prepared namespaces of a kind.
func (p *Pool) Ready(k Kind) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.ready[k])
}

// take returns a ready namespace, or nil, and has it replaced a moment later.
func (p *Pool) take(k Kind) *Namespace {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	if p.timer == nil {
		p.work.Add(1)
		p.timer = time.AfterFunc(refillDelay, p.refill)
	}
	if p.ready == nil {
		p.ready = map[Kind][]*Namespace{}
	}
	n := len(p.ready[k])
	if n == 0 {
		p.ready[k] = nil // wanted from now on
		return nil
	}
	ns := p.ready[k][n-1]
	p.ready[k] = p.ready[k][:n-1]
	return ns
}

// refill creates the missing namespaces. It does not report a failure: the next container creates its own and gets the error.
func (p *Pool) refill() {
	defer p.work.Done()
	for {
		p.mu.Lock()
		k, missing := p.missing()
		if !missing {
			p.timer = nil
		}
		p.mu.Unlock()
		if !missing {
			return
		}
		n, err := newNamespace(k)
		p.mu.Lock()
		if err != nil {
			p.timer = nil
			p.mu.Unlock()
			return
		}
		p.ready[k] = append(p.ready[k], n)
		p.mu.Unlock()
	}
}

// missing returns the kind of which there are the fewest, if they are too few. The caller holds mu.
func (p *Pool) missing() (least Kind, missing bool) {
	fewest := PoolSize
	for k, ready := range p.ready {
		if !p.closed && len(ready) < fewest {
			least, fewest, missing = k, len(ready), true
		}
	}
	return least, missing
}

// Close releases the prepared namespaces and stops refilling.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	if p.timer != nil && p.timer.Stop() {
		p.timer = nil
		p.work.Done()
	}
	p.mu.Unlock()
	p.work.Wait()
	for _, ready := range p.ready {
		for _, n := range ready {
			n.Close()
		}
	}
	p.ready = nil
}
