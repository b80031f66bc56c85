package volumeserver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// The requests that put other data in the place of a volume.

// notifyGap is the time between two attempts to tell a node of its switch.
const notifyGap = time.Second

func (s *Server) place(_ context.Context, r volume.Request) (out volume.Outcome, err error) {
	undecodable := s.view(func(_ store.ReadTx, c *volumes.Catalog) {
		if err = c.CheckInProject(r.Name); err != nil {
			return
		}
		out, err = c.Target(r, false)
		if out.Replaces {
			out.Spare = c.SpareName(r.Name, time.Now())
		}
	})
	return out, cmp.Or(undecodable, err)
}

func (s *Server) adopt(ctx context.Context, r volume.Request) (out volume.Outcome, err error) {
	requests, err := s.withCompanions(ctx, r)
	if err != nil {
		return out, err
	}
	outcomes, err := s.Adopt(ctx, requests...)
	if err != nil {
		return out, err
	}
	out = outcomes[0]
	for _, companion := range requests[1:] {
		out.Together = append(out.Together, companion.Name)
	}
	return out, nil
}

// withCompanions completes a request by what the spare's node has now. After an interrupted command or a recovery the records may lack a
// companion, and one volume would be switched without the other.
func (s *Server) withCompanions(ctx context.Context, r volume.Request) ([]volume.Request, error) {
	byRecords := func() (requests []volume.Request, err error) {
		undecodable := s.view(func(_ store.ReadTx, c *volumes.Catalog) { requests, err = c.WithCompanions(r) })
		return requests, cmp.Or(undecodable, err)
	}
	requests, err := byRecords()
	if err != nil || r.Spare == "" {
		return requests, err
	}
	if err := s.lookFor(ctx, requests[0]); err != nil {
		return nil, err
	}
	return byRecords()
}

// Adopt makes data that nodes have the data of some volumes, all or none. It returns when spares are switched in.
func (s *Server) Adopt(ctx context.Context, requests ...volume.Request) (outcomes []volume.Outcome, err error) {
	for _, r := range requests {
		if err := s.lookFor(ctx, r); err != nil {
			return nil, err
		}
	}
	now := time.Now() // What is put aside together has the same time in its name.
	err = s.putInPlace(ctx, func(c *volumes.Catalog) error {
		outcomes = nil
		for _, r := range requests {
			out, err := c.Adopt(r, now)
			if err != nil {
				return err
			}
			outcomes = append(outcomes, out)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i, r := range requests {
		s.env.Log.Info("volume adopted", "volume", r.Name, "node", outcomes[i].Node, "spare", outcomes[i].Kept, "author", api.AuthorFrom(ctx).String())
		s.restamp(ctx, r.Name)
	}
	return outcomes, nil
}

// lookFor has the node of a request report the data that is to be adopted.
func (s *Server) lookFor(ctx context.Context, r volume.Request) (err error) {
	var node *store.Node
	s.env.Store.View(func(tx store.ReadTx) { node, err = tx.FindNode(r.Node) })
	if err != nil {
		return err
	}
	name := cmp.Or(r.Spare, r.Name)
	err = s.refresh(ctx, node, &volumepb.RefreshRequest{Name: name})
	if isUnmounted(name, err) && r.Spare == "" {
		return s.adoptMountPoint(ctx, r, node)
	}
	if err != nil {
		return fmt.Errorf("look for volume %s: %w", name, err)
	}
	return nil
}

func (s *Server) reset(ctx context.Context, r volume.Request) (out volume.Outcome, err error) {
	err = s.putInPlace(ctx, func(c *volumes.Catalog) (err error) {
		out, err = c.Reset(r, time.Now())
		return err
	})
	if err == nil {
		s.env.Log.Info("volume starts empty", "volume", r.Name, "node", out.Node, "spare", out.Kept, "author", api.AuthorFrom(ctx).String())
		// The reset stands even if the node is away. Should it then lack a file system, its task names the command that is still needed.
		if err := s.acceptRoot(ctx, r.Name, out.NodeID); err != nil {
			s.env.Log.Warn("tell a node of a reset", "volume", r.Name, "err", err)
		}
		s.restamp(ctx, r.Name)
	}
	return out, err
}

// Replace switches a spare in for the copy of the node that asks. A node cannot take another's copy out of use this way.
func (s *Server) Replace(ctx context.Context, r *volumepb.ReplaceRequest) (*volumepb.Replaced, error) {
	if r.Spare == "" || len(r.Spare) > maxName || len(r.Name) > maxName {
		return nil, errkind.Invalid("name a volume and a spare, each in at most %d bytes", maxName)
	}
	if err := s.env.Linearize(ctx); err != nil {
		return nil, err
	}
	var isData bool
	err := s.view(func(_ store.ReadTx, c *volumes.Catalog) {
		isData = slices.Contains(c.Data(r.Name), c.On(r.Name, r.NodeId))
	})
	if err != nil {
		return nil, err
	}
	if !isData {
		return &volumepb.Replaced{Unused: true}, nil
	}
	outcomes, err := s.Adopt(ctx, volume.Request{Name: r.Name, Spare: r.Spare, Node: r.NodeId, From: r.NodeId, Force: true})
	if err != nil {
		return nil, err
	}
	return &volumepb.Replaced{Aside: outcomes[0].Aside}, nil
}

// putInPlace commits a decision, and waits for the switches that it needs. Up to the commit nothing has changed. After it, the nodes finish
// the switches whatever becomes of the caller or of this leader.
func (s *Server) putInPlace(ctx context.Context, decision func(*volumes.Catalog) error) error {
	if err := s.checkSwitches(ctx, decision); err != nil {
		return err
	}
	var switches []volumes.Decided
	err := s.decide(ctx, func(c *volumes.Catalog) error {
		err := decision(c)
		switches = c.Switches()
		return err
	})
	if err != nil {
		return err
	}
	for _, d := range switches {
		s.notify(context.WithoutCancel(ctx), d)
	}
	for _, d := range switches {
		if err := s.await(ctx, d); err != nil {
			// The decision stands. A former copy that kept its stamp would pass for the volume after a recovery.
			for _, decided := range switches {
				s.restamp(context.WithoutCancel(ctx), decided.Order.Stamp.Name)
			}
			return err
		}
	}
	return nil
}

// checkSwitches tries a decision out and asks the nodes, so that no app is stopped for a switch that cannot be done.
func (s *Server) checkSwitches(ctx context.Context, decision func(*volumes.Catalog) error) (err error) {
	var switches []volumes.Decided
	undecodable := s.view(func(_ store.ReadTx, c *volumes.Catalog) {
		err = decision(c)
		switches = c.Switches()
	})
	if err := cmp.Or(undecodable, err); err != nil {
		return err
	}
	for _, d := range switches {
		if err := s.refresh(ctx, d.Node, &volumepb.RefreshRequest{Check: d.Order}); err != nil {
			return err
		}
	}
	return nil
}

// notify has a node report, and so learn of its switch. If the node is marked down or the leader changes, the node's next session does that.
func (s *Server) notify(ctx context.Context, d volumes.Decided) {
	for s.refresh(ctx, d.Node, &volumepb.RefreshRequest{}) != nil {
		over := true
		_ = s.view(func(_ store.ReadTx, c *volumes.Catalog) { over, _ = c.SwitchResult(d) }) // await reports both errors.
		if over || s.env.Linearize(ctx) != nil {
			return
		}
		time.Sleep(notifyGap)
	}
}

func (s *Server) await(ctx context.Context, d volumes.Decided) (failure error) {
	isOver := func(tx store.ReadTx) (over bool) {
		over, failure = volumes.Open(tx, nil).SwitchResult(d)
		return over
	}
	if err := feature.Await(ctx, s.env.Store, isOver, store.KindDocument, store.KindNode); err != nil {
		return fmt.Errorf("node %s switches volume %s by itself once its tasks have ended: %w", d.Node.Hostname, d.Order.Stamp.Name, err)
	}
	return failure
}
