package leases

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/store"
)

// BootWait is how long after a start of the whole cluster a machine may take to boot. Its disk has all writes, so it is worth waiting for.
const BootWait = 5 * time.Minute

// uptimeTimeout bounds the wait for a node that is asked how long its daemon has run.
const uptimeTimeout = 5 * time.Second

// Expiry is what the leader and the witnesses know of the leases of a silent node.
type Expiry struct {
	// At is when the leases have ended at the latest, or will unless they are renewed.
	At time.Time
	// ClusterStarted is the result of Server.ClusterStarted.
	ClusterStarted time.Time
}

// Expiry asks the witnesses of a node's leases when they last renewed them. Unlike End it changes nothing, so a node that is only cut off
// from the managers goes on serving.
func (s *Server) Expiry(ctx context.Context, node string, volumes []string) (Expiry, error) {
	var list []lease
	err := s.env.Store.View(func(tx store.ReadTx) {
		for _, name := range volumes {
			list = append(list, leases.Get(tx, key(node, name)).Value)
		}
	})
	if err != nil {
		return Expiry{}, err
	}

	// This may take seconds, so it comes before the renewals are looked at.
	started, err := s.ClusterStarted(ctx, node, volumes)
	if err != nil {
		return Expiry{}, err
	}

	expiry := Expiry{ClusterStarted: started}
	for _, l := range list {
		answer, err := s.silence(ctx, node, l)
		if err != nil {
			return Expiry{}, err
		}
		now := time.Now()
		lastRenewed := now.Add(-max(0, time.Duration(answer.GetSilence())))
		if end := lastRenewed.Add(l.Duration); end.After(expiry.At) {
			expiry.At = end
		}
	}
	unrenewed, err := s.Unrenewed(node, volumes)
	if err != nil {
		return Expiry{}, err
	}
	if unrenewed.After(expiry.At) {
		expiry.At = unrenewed
	}
	return expiry, nil
}

// ClusterStarted returns when the first daemon started, of the managers other than a node and the witnesses of its leases. It returns
// the zero time if the node cannot be booting after a power cut: one of those has run for BootWait, or this one has renewed its leases.
func (s *Server) ClusterStarted(ctx context.Context, node string, volumes []string) (time.Time, error) {
	var list []lease
	var others []string
	err := s.env.Store.View(func(tx store.ReadTx) {
		for _, name := range volumes {
			list = append(list, leases.Get(tx, key(node, name)).Value)
		}
		for _, n := range tx.Nodes() {
			isWitness := slices.ContainsFunc(list, func(l lease) bool { return l.Witness == n.Id })
			if n.Id != node && (isWitness || n.Role == api.RoleManager) {
				others = append(others, n.Id)
			}
		}
	})
	if err != nil {
		return time.Time{}, err
	}

	// A forecast may ask about this manager's own node. What this manager knows would die with that.
	var longest time.Duration
	if node != s.NodeID {
		if s.hasRenewedAny(list) {
			return time.Time{}, nil
		}
		longest = time.Since(s.started)
	}

	for _, id := range others {
		if longest < BootWait {
			longest = max(longest, s.uptime(ctx, id))
		}
	}
	if longest >= BootWait {
		return time.Time{}, nil
	}
	return time.Now().Add(-longest), ctx.Err()
}

// uptime returns how long a node's daemon has run. One that does not say counts as just started, which shortens no wait.
func (s *Server) uptime(ctx context.Context, node string) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, uptimeTimeout)
	defer cancel()

	var answer *volumepb.Fenced
	_ = s.Nodes.Call(ctx, node, func(ctx context.Context, c volumepb.NodeLeasesClient) (err error) {
		answer, err = c.Silence(ctx, &volumepb.LeaseList{})
		return err
	})
	return time.Duration(answer.GetRunning())
}

// silence asks the witness of a lease for how long it has not renewed that.
func (s *Server) silence(ctx context.Context, node string, l lease) (answer *volumepb.Fenced, _ error) {
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	err := s.Nodes.Call(ctx, l.Witness, func(ctx context.Context, c volumepb.NodeLeasesClient) (err error) {
		answer, err = c.Silence(ctx, &volumepb.LeaseList{NodeId: node, Leases: []*volumepb.Lease{{Id: l.ID}}})
		return err
	})
	return answer, err
}

func (s *Server) hasRenewedAny(list []lease) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range list {
		if !s.renewed[l.ID].IsZero() {
			return true
		}
	}
	return false
}
