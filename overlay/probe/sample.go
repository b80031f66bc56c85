package probe

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"skein/runtime/backoff"
)

const (
	sampleEvery = 10 * time.Millisecond // for up to samplePeers; more would overrun the socket
	samplePeers = 32
	sampleSize  = 128
)

// Target is a node, and the address to which its VXLAN packets are sent.
type Target struct {
	Node uint32
	Addr netip.Addr
}

// Sample is what came back from a target.
type Sample struct {
	Answered int
	Delay    time.Duration // the median round trip
}

// Sample sends count probes to each target.
func (p *Paths) Sample(ctx context.Context, t Tunnels, targets []Target, count int) ([]Sample, error) {
	pr, err := openProber(p.ns, t)
	if err != nil {
		return nil, fmt.Errorf("probe the tunnels to other nodes: %w", err)
	}
	defer pr.close()
	delays := make([]time.Duration, len(targets)*count) // 0: lost
	var all sync.WaitGroup
	for round := range count {
		for i, to := range targets {
			if i%samplePeers == 0 {
				_ = backoff.Sleep(ctx, sampleEvery) // the probes end at once, too
			}
			all.Go(func() {
				if began := time.Now(); pr.ask(ctx, to, sampleSize, 1, pathTries*pathAnswer) {
					delays[i*count+round] = time.Since(began)
				}
			})
		}
	}
	all.Wait()
	out := make([]Sample, len(targets))
	for i := range out {
		got := slices.DeleteFunc(delays[i*count:(i+1)*count], func(d time.Duration) bool { return d == 0 })
		if slices.Sort(got); len(got) > 0 {
			out[i] = Sample{len(got), got[len(got)/2]}
		}
	}
	return out, ctx.Err()
}
