package daemon

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
)

// spareLife is how long a checked connection may wait for a request. Nothing watches it meanwhile, so it could die unnoticed.
const spareLife = 5 * time.Second

// ConnectAhead is for a command that will use Docker's client, and need so many connections beside its first. They are opened and
// checked side by side with the first, and Docker's client negotiates its version meanwhile. Failures show at the first request.
func (c Client) ConnectAhead(cmd *cobra.Command, further int) {
	docker, err := c.Docker(cmd)
	if err != nil || c.connector() == nil || c.connector().load() != nil {
		return
	}

	c.connector().openSpares(further)
	go docker.ServerInfo()
}

// spare is a connection that no request uses. It may still be opening.
type spare struct {
	host   string
	cancel context.CancelFunc
	// handOver yields the checked connection. It is closed if that has failed, expired or been cancelled.
	handOver chan attempt
}

type spares struct {
	mu   sync.Mutex
	list []spare
}

// add calls open in the background, and offers its connection for spareLife.
func (s *spares) add(ctx context.Context, host string, open func(context.Context) attempt) {
	ctx, cancel := context.WithCancel(ctx)
	handOver := make(chan attempt)
	go func() {
		defer cancel()
		defer close(handOver)

		opened := open(ctx)
		if opened.conn == nil {
			return
		}
		select {
		case handOver <- opened:
		case <-time.After(spareLife):
			opened.close()
		case <-ctx.Done():
			opened.close()
		}
	}()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, spare{host, cancel, handOver})
}

// take returns a connection to the same daemon as current, or nil.
func (s *spares) take(ctx context.Context, current *attempt) net.Conn {
	for {
		newest, found := s.pop()
		if !found {
			return nil
		}

		select {
		case opened := <-newest.handOver:
			// At a context's first use, the spare was opened before the context knew which cluster to insist on.
			if opened.reaches(current) && opened.identity.Cluster == current.identity.Cluster {
				return opened.conn
			}
			opened.close()
		case <-ctx.Done():
			newest.cancel()
			return nil
		}
	}
}

func (s *spares) pop() (newest spare, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.list) == 0 {
		return spare{}, false
	}

	newest = s.list[len(s.list)-1]
	s.list = s.list[:len(s.list)-1]
	return newest, true
}

// keepOnly drops the spares at hosts that a search has not chosen, so that no request waits for a dead one. chosen may be nil.
func (s *spares) keepOnly(chosen *attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(one spare) bool {
		useless := chosen == nil || one.host != chosen.host
		if useless {
			one.cancel()
		}
		return useless
	})
}

func (c *connector) openSpares(count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.search
	host := s.record.Host
	if c.current != nil {
		host = c.current.host
	}

	for range count {
		c.spares.add(c.ctx, host, func(ctx context.Context) attempt {
			if s.costsLogin != nil && s.costsLogin(ctx, host) {
				return attempt{}
			}
			return s.open(ctx, host)
		})
	}
}

// costsLogin reports whether each connection to a host needs an SSH login of its own.
func costsLogin(ctx context.Context, host string) bool {
	machine, bySSH := machineAt(host)
	return bySSH && !machine.SharesLogin(ctx)
}

// reaches reports whether an attempt has a connection to the same node as an earlier one, in the same role.
func (a attempt) reaches(earlier *attempt) bool {
	return a.conn != nil && a.identity.NodeID == earlier.identity.NodeID && a.identity.Manager == earlier.identity.Manager
}
