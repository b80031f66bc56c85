package gateway

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"skein/agent/api/dockerapi"
	"skein/agent/api/dockerapi/conns"
)

// maxBrokenExecs bounds the execs that are remembered. Their clients ask for the exit code once they have read what has arrived.
const maxBrokenExecs = 4096

// brokenExecs are the relayed execs whose stream broke off. A stream cannot carry that news, and the exec's node may believe that all output
// has arrived. So this node refuses to pass on their exit code.
type brokenExecs struct {
	mu  sync.Mutex
	ids []string // oldest first
}

func (b *brokenExecs) add(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.ids) == maxBrokenExecs {
		b.ids = slices.Delete(b.ids, 0, 1)
	}
	b.ids = append(b.ids, id)
}

func (b *brokenExecs) has(id string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Contains(b.ids, id)
}

// watchExec returns the stream of the call. If it is an exec's, closing it before its end adds the exec to the broken ones.
func (c *call) watchExec(up dockerapi.Upstream) dockerapi.Upstream {
	if c.route.Kind != "exec" {
		return up
	}
	return &execStream{Upstream: up, brokeOff: sync.OnceFunc(func() {
		if !conns.HasHungUp(dockerapi.Conn(c.r)) { // a client that has left misses nothing
			c.brokenExecs.add(c.route.Ref)
		}
	})}
}

type execStream struct {
	dockerapi.Upstream
	brokeOff func()
	complete atomic.Bool
}

func (s *execStream) Read(p []byte) (int, error) {
	n, err := s.Upstream.Read(p)
	if err == io.EOF {
		s.complete.Store(true)
	}
	return n, err
}

// Close is called before the client sees the end of its stream.
func (s *execStream) Close() error {
	if !s.complete.Load() {
		s.brokeOff()
	}
	return s.Upstream.Close()
}
