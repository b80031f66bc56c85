package images

import (
	"context"
	"time"

	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/aligned"
)

const (
	syncEvery    = 10 * time.Second
	syncSpacing  = 100 * time.Millisecond // between two nodes of a large cluster, on average
	maxSyncEvery = reportLasts / 3
	recordWait   = time.Second
)

// SyncImages takes the list of a node's images, and says which of them must stay, which may go, and what to fetch.
func (s *Server) SyncImages(ctx context.Context, r *api.SyncImagesRequest) (*api.SyncImagesReply, error) {
	// Each node asks routinely, and is nearly always told to do nothing. That answer is safe even from a leader that has been replaced, so
	// it is not worth a round trip to the other managers. A node that is about to remove images makes no offer.
	if r.Offer != nil {
		reply, changes, err := s.sync(r)
		if err == nil && len(reply.Old)+len(changes) == 0 && reply.Copy == nil {
			return reply, nil
		}
	}
	if err := s.cfg.Linearize(ctx); err != nil {
		return nil, err
	}
	reply, changes, err := s.sync(r)
	if err != nil {
		return nil, err
	}
	if reply.Copy != nil {
		_, err := s.PermitImage(ctx, &api.PermitImageRequest{NodeIds: []string{r.NodeId}, Image: reply.Copy.Digest})
		if err != nil {
			reply.Copy = nil // the next time
		}
	}
	if len(changes) > 0 {
		s.writeRecords(ctx, changes)
	}
	return reply, nil
}

func (s *Server) sync(r *api.SyncImagesRequest) (*api.SyncImagesReply, []*api.Change, error) {
	s.mu.Lock()
	k := s.keeper
	s.mu.Unlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	now := s.cfg.Now()
	var nodeIndex uint32
	reply := &api.SyncImagesReply{}
	err := s.cfg.Store.View(func(tx store.ReadTx) {
		k.read(tx, now)
		k.readFailover(tx, now)
		if node := tx.Node(r.NodeId); node != nil {
			nodeIndex = node.Index
		}

		k.take(r, now)
		k.adopt(r)
		reply.Needed, reply.Old = k.judge(r, &expendables{keeper: k, tx: tx, stackVersions: s.cfg.StackVersions, now: now}, now)
	})
	if err != nil {
		return nil, nil, err // nobody knows which images are needed
	}
	reply.AgainNanos = int64(aligned.NextTurn(syncPeriod(len(k.nodes)), nodeIndex))
	if r.Offer == nil {
		return reply, nil, nil
	}

	k.planFailover(now)
	reply.Surplus = k.failover.surplus(r)
	reply.Copy = k.nextCopy(r.NodeId, func(d string) []string { return s.holders(digest.Digest(d)) }, now)
	if reply.Copy == nil { // The cluster's own images go first: no registry has them.
		reply.Copy = k.nextFailoverCopy(r.NodeId)
	}

	return reply, k.changes(now), nil
}

// syncPeriod is the time between two routine reports of a node.
func syncPeriod(nodes int) time.Duration {
	return min(max(syncEvery, time.Duration(nodes)*syncSpacing), maxSyncEvery).Truncate(time.Second)
}

// writeRecords does not fail the answer: with a full disk the log takes nothing, and removing old images is the way out.
func (s *Server) writeRecords(ctx context.Context, changes []*api.Change) {
	ctx, cancel := context.WithTimeout(ctx, recordWait)
	defer cancel()
	_, err := s.cfg.Store.Update(ctx, func(tx store.WriteTx) error {
		tx.Add(changes...)
		return nil
	})
	if err != nil && !errdefs.IsConflict(err) {
		s.log.Debug("records of images were not written: trying again", "err", err)
	}
}
