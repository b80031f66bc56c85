package leases

import (
	"context"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api/volumepb"
	"skein/manager/store"
)

// Expiry is what the leader and the witnesses know of the leases of a silent node.
type Expiry struct {
	// At is when the leases have ended at the latest, or will unless they are renewed.
	At time.Time
	// ClusterStarted is set if the node has not asked this manager since that started. It is the start of this manager or of a witness,
	// whichever was earlier. A recent time means that the whole cluster has just started, and that the node may still be booting.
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
	expiry := Expiry{ClusterStarted: s.started}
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
		if started := now.Add(-time.Duration(answer.GetRunning())); started.Before(expiry.ClusterStarted) {
			expiry.ClusterStarted = started
		}
	}
	unrenewed, err := s.Unrenewed(node, volumes)
	if err != nil {
		return Expiry{}, err
	}
	if unrenewed.After(expiry.At) {
		expiry.At = unrenewed
	}
	if s.hasRenewedAny(list) {
		expiry.ClusterStarted = time.Time{}
	}
	return expiry, nil
}

// silence returns nil for a witness of an older version, which cannot say. It may have renewed the lease just now.
func (s *Server) silence(ctx context.Context, node string, l lease) (answer *volumepb.Fenced, _ error) {
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	err := s.Nodes.Call(ctx, l.Witness, func(ctx context.Context, c volumepb.NodeLeasesClient) (err error) {
		answer, err = c.Silence(ctx, &volumepb.LeaseList{NodeId: node, Leases: []*volumepb.Lease{{Id: l.ID}}})
		return err
	})
	if errdefs.IsNotImplemented(err) {
		return nil, nil
	}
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
