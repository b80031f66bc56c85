package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/runtime/aligned"
)

const (
	reportWait  = 3 * time.Second        // a manager that takes longer is given up for another
	reportGap   = 100 * time.Millisecond // between two reports, whatever clients do
	adviceDelay = 3 * time.Second        // within it a deploy has named the services that it compares
	drainPause  = 250 * time.Millisecond // between reports while visitors of other nodes may be waiting for this one's streams
	redialPause = 500 * time.Millisecond // up to twice as much
)

var (
	errNoRoutes = errors.New("the last route is gone")
	errToggled  = errors.New("routes were turned on or off on this node")
)

// Follow gets certificates from the leader and reports to it while routes exist, until ctx is done. dial connects to any manager.
func (p *Proxy) Follow(ctx context.Context, nodeID string, dial func(context.Context) (*grpc.ClientConn, error)) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { p.watchTunnel(ctx) })
	for ctx.Err() == nil {
		t := p.table.Load()
		if !t.active() {
			await(ctx, t.replaced)
			continue
		}
		conn, err := dial(ctx)
		if err == nil {
			leader := api.NewRoutesClient(conn)
			g, ctx := errgroup.WithContext(ctx)
			wanted, toggled := p.certs.inUse()
			if wanted {
				g.Go(func() error { return p.followCertificates(ctx, leader, nodeID) })
			}
			g.Go(func() error { await(ctx, toggled); return errToggled })
			g.Go(func() error { return p.report(ctx, leader, nodeID) })
			g.Go(func() error { await(ctx, t.emptied); return errNoRoutes })
			err = g.Wait()
			conn.Close()
		}
		p.cfg.Logger.Debug("not following the leader", "err", err) // the agent warns of managers that are away
		await(ctx, time.After(redialPause+rand.N(redialPause)))
	}
	return ctx.Err()
}

func await[T any](ctx context.Context, c <-chan T) {
	select {
	case <-c:
	case <-ctx.Done():
	}
}

func (p *Proxy) followCertificates(ctx context.Context, leader api.RoutesClient, nodeID string) error {
	for {
		changes, err := leader.FollowCertificates(ctx, &api.CertificateVersions{NodeId: nodeID, Versions: p.certs.versions()})
		if err != nil {
			return err
		}
		p.certs.apply(ctx, changes)
	}
}

// report sends each count at most once: those of a report that fails are lost.
func (p *Proxy) report(ctx context.Context, leader api.RoutesClient, nodeID string) error {
	connected := time.Now()
	var sent time.Time
	var idlePause time.Duration // from sent until the node's next turn, which it shares with a heartbeat
	for due := true; ctx.Err() == nil; {
		select {
		case <-p.activity: // this report covers it
		default:
		}
		r := p.takeReport()
		// The health path follows the advice, which has to be recent while a load balancer acts on it.
		busy := len(r.Services)+len(r.Domains)+len(r.Visited) > 0 || r.CutOff || p.health.checked() || p.mayBeJudged(connected)
		if due || busy || time.Since(sent) >= idlePause {
			if err := p.send(ctx, leader, nodeID, r); err != nil {
				return err
			}
			idlePause = aligned.NextTurn(route.ReportIdle, p.table.Load().whereabouts.self)
			sent = time.Now()
		}
		urgent := p.awaitNextReport(ctx, sent, idlePause, busy)
		due = urgent || len(r.Services) > 0 // the leader must hear that the requests have ended
	}
	return ctx.Err()
}

// takeReport returns what there is to report, and begins to count anew.
func (p *Proxy) takeReport() route.Report {
	r := route.Report{Services: map[string]route.ServiceReport{}, Problems: p.ports.problems(), Domains: p.certs.domains.agreed()}
	r.Visited = p.certs.visited.take()
	r.CutOff = p.cutOff()
	r.Retiring = p.health.retiring.Load() || p.stale()
	for id, s := range p.table.Load().services {
		counts, busy := s.traffic.take()
		counts.Ejected = p.ejections(s)
		if busy || len(counts.Ejected) > 0 {
			r.Services[id] = counts
		}
	}
	return r
}

// mayBeJudged reports whether the leader may be judging an update by its answers. It blames one for failed requests only once it has
// heard that all nodes are alive. Nobody judges a plain "service update", but the advice may not tell yet if update or leader are new.
func (p *Proxy) mayBeJudged(connected time.Time) bool {
	for _, s := range p.table.Load().services {
		if !s.Updating {
			continue
		}
		tooEarlyToTell := min(time.Since(s.updatingSince), time.Since(connected)) < adviceDelay
		if tooEarlyToTell || s.Split != nil || p.trialOf(s).comparison != nil {
			return true
		}
	}
	return false
}

// awaitNextReport returns when there may be something to report, and says whether that is urgent. An idle node sleeps from one report
// to the next.
func (p *Proxy) awaitNextReport(ctx context.Context, sent time.Time, idlePause time.Duration, busy bool) (urgent bool) {
	pause, activity := idlePause, p.activity
	if busy {
		pause, activity = route.ReportBusy, nil
	}
	if p.table.Load().mayHoldUpOthers() {
		pause, activity = drainPause, nil
	}

	timer := time.NewTimer(pause - time.Since(sent))
	defer timer.Stop()
	for {
		select {
		case <-activity:
			// Each node keeps its own beat, so that a change which reaches all at once does not make all report at once.
			timer.Reset(route.ReportBusy - time.Since(sent)%route.ReportBusy)
			activity = nil
		case <-p.news:
			await(ctx, time.After(reportGap-time.Since(sent)))
			return true
		case <-timer.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// send delivers a report, and keeps the advice that it is answered with.
func (p *Proxy) send(ctx context.Context, leader api.RoutesClient, nodeID string, r route.Report) error {
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, reportWait)
	defer cancel()
	answer, err := leader.ReportProxy(ctx, &api.ProxyReport{NodeId: nodeID, Json: b})
	if err != nil {
		return err
	}
	p.advice.Store(&advice{ProxyAdvice: answer, at: time.Now(), knowsCutOff: r.CutOff})
	p.hurryDrainsOf(answer.AwaitedDrains)
	return nil
}
