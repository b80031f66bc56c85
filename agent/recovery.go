package agent

import (
	"context"
	"errors"
	"time"

	"skein/agent/cluster/consent"
	"skein/manager/api/recoverypb"
)

// How often the leader is told what an admin must decide. A claim reaches all nodes, so each repeats it seldom.
const (
	reportKeptEvery  = 5 * time.Second
	reportClaimEvery = 30 * time.Second
	reportBound      = 5 * time.Second
)

var errGivesWay = errors.New("an admin has agreed that this cluster gives way to a recovered one")

// RecoveryServer answers managers about recoveries. Who may call it is decided by authz, before.
type RecoveryServer struct {
	recoverypb.UnimplementedNodeServer
	Agent *Agent
}

// Announce implements recoverypb.NodeServer.
func (s RecoveryServer) Announce(_ context.Context, c *recoverypb.Claim) (*recoverypb.Answer, error) {
	a := s.Agent
	err := a.checkCaller(c.Generation, c.Proof)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	isNew := a.gate.Claim(0, time.Now()) == nil
	a.gate.Hear(c, false, time.Now())
	a.mu.Unlock()
	if a.cfg.OwnManager != nil { // a leader's own agent hears from it seldom
		_, led := a.cfg.OwnManager()
		if led {
			a.refuseClaim()
		}
	}
	n := a.standing()
	a.mu.Lock()
	defer a.mu.Unlock()
	if isNew { // one that was refused before a restart is reported again
		wake(a.news)
	}
	return &recoverypb.Answer{State: a.gate.Answer(c, n)}, nil
}

// GiveWay implements recoverypb.NodeServer.
func (s RecoveryServer) GiveWay(_ context.Context, c *recoverypb.Claim) (*recoverypb.Answer, error) {
	a := s.Agent
	err := a.checkCaller(c.Generation, c.Proof)
	if err != nil {
		return nil, err
	}
	a.cfg.Log.Warn(errGivesWay.Error(), "manager", c.Manager)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.gate.Agree(c, time.Now())
	time.AfterFunc(consent.AgreedAfter, func() { wake(a.news) })
	return &recoverypb.Answer{State: recoverypb.Answer_WAITS}, nil
}

// givesWayTo reports whether an admin has just given this node's cluster up for the recovered manager at an address.
func (a *Agent) givesWayTo(addr string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	own := a.known.welcome.GetGeneration()
	return a.gate.Agreed(own, time.Now()) && a.gate.Claim(own, time.Now()).GetManager() == addr
}

// refuseClaim is called whenever this node's own leader shows that it lives.
func (a *Agent) refuseClaim() {
	a.mu.Lock()
	refused := a.gate.Lives(a.known.welcome.GetGeneration(), time.Now())
	generation := a.gate.Refused
	a.mu.Unlock()
	if !refused {
		return
	}
	a.cfg.Log.Warn("a recovered copy of this cluster asks for this node, which stays with its leader", "recovered", recoverypb.TimeOf(generation))
	a.kept.change(func(r *recoveryRecord) { r.Refused = generation })
	wake(a.news)
}

// tellRecovery reports to the leader what an admin must decide, and carries out the decision, until ctx ends.
func (a *Agent) tellRecovery(ctx context.Context) error {
	for {
		report := &recoverypb.NodeReport{Kept: a.kept.list()}
		a.mu.Lock()
		own, session, end := a.known.welcome.GetGeneration(), a.status, a.endSession
		agreed, claim := a.gate.Agreed(own, time.Now()), a.gate.Claim(own, time.Now())
		if claim.GetGeneration() <= a.gate.Refused {
			report.Refused = claim
		}
		a.mu.Unlock()
		var again <-chan time.Time
		switch {
		case !session.Connected: // the next session is news
		case agreed:
			end(errGivesWay)
		case len(report.Kept) > 0:
			a.reportRecovery(ctx, session.Leader, report)
			again = time.After(reportKeptEvery)
		case report.Refused != nil:
			a.reportRecovery(ctx, session.Leader, report)
			again = time.After(reportClaimEvery)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-a.news:
		case <-again:
		}
	}
}

func (a *Agent) reportRecovery(ctx context.Context, leader string, report *recoverypb.NodeReport) {
	ask, cancel := context.WithTimeout(ctx, reportBound)
	defer cancel()
	conn, err := a.cfg.Dial(ask, leader)
	var orders *recoverypb.Orders
	if err == nil {
		orders, err = recoverypb.NewLeaderClient(conn).Report(ask, report)
		conn.Close()
	}
	if err != nil {
		a.cfg.Log.Debug("report a recovery to the leader", "err", err)
		return
	}
	a.kept.remove(ctx, orders.Remove)
}

// noteCandidates is the last step before this node follows a recovered cluster: what it has now may have to be kept.
func (a *Agent) noteCandidates(ctx context.Context) error {
	ids, err := a.cfg.Executor.Tasks(ctx)
	if err != nil || len(ids) == 0 {
		return err
	}
	a.kept.change(func(r *recoveryRecord) {
		a.mu.Lock()
		defer a.mu.Unlock()
		r.addCandidates(ids, a.known)
	})
	return nil
}
