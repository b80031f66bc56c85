package standbys

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
)

// isCurrent reports whether the newest snapshot is of all these copies, and of no data that they have replaced.
func (s *set) isCurrent(list []*volumes.Copy) bool {
	_, of := s.newest(list)
	return len(of) == len(list) && !slices.ContainsFunc(list, func(cp *volumes.Copy) bool { return s.records[cp.Name].Of != cp.Stamp })
}

func (s *Server) nextRound(set *set, list []*volumes.Copy, now time.Time) feature.Job {
	to, _ := set.choose(list, now) // its status says why there is no better one
	if to == nil {
		return feature.Job{}
	}
	if !feature.IsReady(to) {
		if at := sinceOf(to).Add(patience); at.After(now) {
			return feature.Job{At: at, Run: func(context.Context) error { return nil }} // another node is chosen then
		}
		return feature.Job{}
	}
	job, freeze := feature.Job{Kind: "standby", Nodes: []string{list[0].Node, to.Id}}, set.policy.Freeze
	if last, _ := set.newest(list); last.Node == to.Id && set.isCurrent(list) {
		job.At = last.Time.Add(set.policy.Every)
	}
	job.Run = func(ctx context.Context) error { return s.noting(ctx, list[0].Name, s.refresh(ctx, list, to, freeze)) }
	return job
}

// refresh brings the standby copies on a node to a new snapshot.
func (s *Server) refresh(ctx context.Context, list []*volumes.Copy, to *store.Node, freeze time.Duration) error {
	r := &volumepb.Round{Freeze: int64(freeze)}
	sent, err := s.round(ctx, list, to, r)
	if err != nil {
		return err
	}
	taken := time.Unix(0, min(max(sent.Time, r.Time), time.Now().UnixNano())).UTC() // a node may say anything
	return s.change(ctx, list, func(set *set, cp *volumes.Copy, rec *record) {
		rec.snapshot, rec.Of, rec.Error = snapshot{to.Id, taken, sent.Bytes, time.Duration(sent.Paused)}, cp.Stamp, ""
		set.catalog.NoteStandby(cp, to.Id)
	})
}

// round fills r in, and has the two nodes carry it out.
func (s *Server) round(ctx context.Context, list []*volumes.Copy, to *store.Node, r *volumepb.Round) (sent *volumepb.Sent, _ error) {
	if err := s.env.Linearize(ctx); err != nil {
		return nil, err
	}
	if err := s.change(ctx, list, func(_ *set, _ *volumes.Copy, rec *record) { rec.hold(to.Id) }); err != nil {
		return nil, err
	}
	r.Id, r.Volumes, r.ToNode, r.ToAddr = rand.Text(), stampsOf(list), to.Id, to.RpcAddr
	err := s.Nodes.Call(ctx, to.Id, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		_, err := c.Expect(ctx, r)
		return err
	})
	if err != nil {
		return nil, err
	}
	r.Time = time.Now().UnixNano()
	err = s.Nodes.Call(ctx, list[0].Node, func(ctx context.Context, c volumepb.NodeStandbysClient) (err error) {
		sent, err = c.Send(ctx, r)
		return err
	})
	return sent, err
}

// outdated returns a node that is up and has files which nobody needs, and their volumes. The caller has seen that the volumes are in order.
// While a standby copy is wanted, one goes only when another is whole.
func (s *set) outdated(list []*volumes.Copy) (node string, names []string) {
	var keep []string
	if s.policy != nil && len(list) > 0 {
		last, _ := s.newest(list)
		next, _ := s.choose(list, time.Now())
		if keep = []string{last.Node, next.GetId()}; !s.isCurrent(list) {
			return "", nil
		}
	}
	for _, name := range s.names {
		for _, id := range s.records[name].Holders {
			if !slices.Contains(keep, id) && feature.IsReady(s.tx.Node(id)) && (node == "" || node == id) {
				node, names = id, append(names, name)
			}
		}
	}
	return node, names
}

func (s *Server) drop(ctx context.Context, node string, names []string) error {
	forget := func(f func(*record)) error {
		return s.update(ctx, names[0], func(set *set, _ store.WriteTx) error {
			for _, name := range names {
				if r := set.records[name]; r != nil {
					f(r)
				}
			}
			return nil
		})
	}
	if err := s.env.Linearize(ctx); err != nil {
		return err
	}
	err := forget(func(r *record) { // first: no failover may count on it
		r.release(node)
		r.hold(node)
	})
	if err == nil {
		err = s.Nodes.Call(ctx, node, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
			_, err := c.Drop(ctx, &volumepb.Names{Names: names})
			return err
		})
	}
	if err != nil {
		return err
	}
	return forget(func(r *record) { r.release(node) })
}
