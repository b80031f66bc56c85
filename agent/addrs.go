package agent

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/runtime/aligned"
)

// addrsEvery is how often the node's addresses are looked at.
const addrsEvery = 10 * time.Second

// nodeAddrs are the node's addresses now; nil when nobody knows them.
func (a *Agent) nodeAddrs() *api.NodeAddrs {
	if a.cfg.Addrs == nil {
		return nil
	}
	list := a.cfg.Addrs()
	list = list[:min(len(list), api.MaxNodeAddrs)]
	return &api.NodeAddrs{Addrs: list}
}

// tellAddrs gives them out when they are others than those that the managers were told, until ctx ends. Reading them waits for the kernel's
// lock of all networks, which many starts hold for seconds: heartbeats must not wait with it.
func (a *Agent) tellAddrs(ctx context.Context, told *api.NodeAddrs, out chan<- *api.NodeAddrs) {
	for told != nil {
		select {
		case <-ctx.Done():
			return
		case <-aligned.After(addrsEvery):
		}
		if now := a.nodeAddrs(); !slices.Equal(now.Addrs, told.Addrs) {
			select {
			case <-ctx.Done():
			case out <- now:
				told = now
			}
		}
	}
}
