package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/runtime/backoff"
	"skein/test/soak/chaos/rules"
)

// probe is a kind of request. Each kind recovers by other means, so a slow failover of the database must not excuse a slow route.
type probe string

const (
	routeProbe    probe = "route"
	portProbe     probe = "port"
	controlProbe  probe = "API write"
	databaseProbe probe = "database"
)

var allProbes = []probe{routeProbe, portProbe, controlProbe, databaseProbe}

const probePause = 200 * time.Millisecond

// A proxy has to try an ejected task again now and then. So a failed request ends a recovery only if more than toleratedPercent of the
// requests in the window around it fail.
const (
	recoveryWindow   = 5 * time.Second
	toleratedPercent = 5
)

// sample is one request.
type sample struct {
	sent   time.Duration // after the fault
	failed bool
}

// recoveryTime returns when the last request was sent that failed among too many others.
func recoveryTime(samples []sample) (recovered time.Duration) {
	for _, candidate := range samples {
		if !candidate.failed || candidate.sent <= recovered {
			continue
		}
		var sent, failed int
		for _, other := range samples {
			if (other.sent - candidate.sent).Abs() > recoveryWindow/2 {
				continue
			}
			sent++
			if other.failed {
				failed++
			}
		}
		if 100*failed > toleratedPercent*sent {
			recovered = candidate.sent
		}
	}
	return recovered
}

// prober sends requests at a steady rate, whether or not earlier ones were answered.
type prober struct {
	begun    time.Time
	stopping chan struct{}
	clients  sync.WaitGroup

	mu      sync.Mutex
	samples map[probe][]sample
}

// favorClients gives this program about the processor weight of the development clusters. Starved clients would time out by themselves.
func favorClients() error {
	const niceness = -12
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return err
	}
	// Linux keeps the priority for each thread, and new ones inherit it.
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		if err == nil {
			err = syscall.Setpriority(syscall.PRIO_PROCESS, id, niceness)
		}
		if err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("raise the priority of the clients: %w", err)
		}
	}
	return nil
}

// startProbes sends requests through all nodes but the victim, as a load balancer does once that node is dead.
func (r *rolloutRound) startProbes(ctx context.Context, probes []probe) *prober {
	p := &prober{begun: time.Now(), stopping: make(chan struct{}), samples: map[probe][]sample{}}
	visitNodes := func(kind probe, e entrance) {
		for _, node := range r.Nodes {
			if node == r.victim {
				continue
			}
			p.repeat(ctx, kind, func(ctx context.Context) error {
				request := r.visit(ctx, node, e)
				r.record(func(seen *rules.Round) { seen.Requests = append(seen.Requests, request) })
				if request.Failure != "" {
					return errors.New(request.Failure)
				}
				return nil
			})
		}
	}
	for _, kind := range probes {
		switch kind {
		case routeProbe:
			visitNodes(kind, shopRoute)
		case portProbe:
			visitNodes(kind, shopPort)
		case controlProbe:
			p.repeat(ctx, kind, r.createConfig)
		case databaseProbe:
			p.repeat(ctx, kind, r.insertRow)
		}
	}
	return p
}

func (r *rolloutRound) createConfig(ctx context.Context) error {
	return r.call(ctx, r.console, func(ctx context.Context, api *client.Client) error {
		spec := swarm.ConfigSpec{Annotations: swarm.Annotations{Name: r.newName("probe")}, Data: []byte("x")}
		_, err := api.ConfigCreate(ctx, client.ConfigCreateOptions{Spec: spec})
		return err
	})
}

func (p *prober) repeat(ctx context.Context, kind probe, request func(context.Context) error) {
	send := func() {
		ctx, cancel := context.WithTimeout(ctx, loadTimeout)
		defer cancel()
		sent := time.Since(p.begun)
		err := request(ctx)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.samples[kind] = append(p.samples[kind], sample{sent: sent, failed: err != nil})
	}
	p.clients.Go(func() {
		for {
			p.clients.Go(send)
			select {
			case <-p.stopping:
				return
			case <-time.After(probePause):
			}
		}
	})
}

// awaitRecovery reports whether the probes come to succeed, and go on doing so.
func (p *prober) awaitRecovery(ctx context.Context, probes []probe) bool {
	const (
		shortest = 25 * time.Second // A fault may do its harm only when it is detected, or when a lease ends.
		longest  = time.Minute
		quiet    = recoveryWindow + loadTimeout
	)
	backoff.Sleep(ctx, shortest)
	for time.Since(p.begun) < longest && ctx.Err() == nil {
		var latest time.Duration
		p.mu.Lock()
		for _, kind := range probes {
			latest = max(latest, recoveryTime(p.samples[kind]))
		}
		p.mu.Unlock()
		if time.Since(p.begun) > latest+quiet {
			return true
		}
		backoff.Sleep(ctx, time.Second)
	}
	return false
}

// probeResult is how one kind of request has fared.
type probeResult struct {
	sent     int
	failed   int
	recovery time.Duration
}

// stop waits for the open requests.
func (p *prober) stop() map[probe]probeResult {
	close(p.stopping)
	p.clients.Wait()
	results := map[probe]probeResult{}
	for kind, samples := range p.samples {
		result := probeResult{sent: len(samples), recovery: recoveryTime(samples)}
		for _, s := range samples {
			if s.failed {
				result.failed++
			}
		}
		results[kind] = result
	}
	return results
}
