package standbys

import (
	"context"
	"crypto/rand"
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

const (
	// A move copies while the tasks run until a round is short or no shorter than the last, but no more often than this.
	maxRoundsAhead = 5
	shortRound     = time.Second
)

func (s *Server) moveNow(ctx context.Context, _ feature.Request, r volume.Request) (out volume.Handover, err error) {
	err = s.do(ctx, r.Name, func(ctx context.Context) (err error) {
		out, err = s.move(ctx, r.Name, r.Node)
		return err
	})
	if err != nil {
		return out, errkind.Reword(err, "move volume %.200s: %v", r.Name, err)
	}
	return out, nil
}

// moving is a move that is under way.
type moving struct {
	id     string
	list   []*volumes.Copy
	to     *store.Node
	freeze time.Duration // not 0: the node has the standby copy, which must stay a snapshot
}

// destination returns the move to a node, or with "" to the one that suits best.
func (s *set) destination(list []*volumes.Copy, node string) (m moving, err error) {
	m = moving{id: rand.Text(), list: list}
	if i := slices.IndexFunc(list, func(cp *volumes.Copy) bool { return !s.inOrder([]*volumes.Copy{cp}) }); i >= 0 {
		return m, errkind.Precondition("volume %s on node %s is %s, or that node has not confirmed it yet", list[i].Name, list[i].Hostname, s.catalog.State(list[i]))
	}
	if path := s.boundBind(); path != "" {
		return m, errkind.Precondition("%s", bindAdvice(path))
	}
	if node == "" {
		m.to, err = s.choose(list, time.Now().Add(patience))
	} else {
		m.to, err = s.tx.FindNode(node)
	}
	if err != nil {
		return m, err
	}
	if why := s.unfit(m.to, list[0].Node); why != "" {
		return m, errkind.Precondition("node %s %s", m.to.Hostname, why)
	}
	if slices.ContainsFunc(list, func(cp *volumes.Copy) bool { return s.records[cp.Name].Node == m.to.Id }) {
		m.freeze = merge(s.policy, volume.DefaultStandby("")).Freeze
	}
	return m, nil
}

// move copies, stops the tasks, sends the rest, and hands over. Until then a failure changes nothing: the next job of the set lets the tasks
// start again where they were.
func (s *Server) move(ctx context.Context, name, node string) (out volume.Handover, _ error) {
	var m moving
	err := s.look(name, func(set *set, list []*volumes.Copy) (err error) {
		m, err = set.destination(list, node)
		return err
	})
	if err == nil {
		err = s.copyAhead(ctx, m)
	}
	if err != nil {
		return out, err
	}
	stopped := time.Now()
	if err := s.vacate(ctx, m); err != nil {
		return out, err
	}
	last := &volumepb.Round{Stopped: true}
	if _, err := s.round(ctx, m.list, m.to, last); err != nil {
		return out, err
	}
	err = s.update(ctx, name, func(set *set, _ store.WriteTx) (err error) {
		if err := m.check(set); err != nil {
			return err
		}
		out, err = set.handOver(m.list, m.to.Id, last)
		return err
	})
	if err == nil {
		err = s.promote(ctx, name)
	}
	if err != nil {
		return out, err
	}
	out.Stopped = time.Since(stopped)
	s.env.Log.Info("volumes moved", "volumes", out.Volumes, "from", out.From, "to", out.To, "author", api.AuthorFrom(ctx).String())
	err = s.Nodes.Call(ctx, m.list[0].Node, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		_, err := c.Release(ctx, last)
		return err
	})
	if err != nil {
		out.Kept = err.Error()
	}
	return out, nil
}

func (s *Server) copyAhead(ctx context.Context, m moving) (err error) {
	var before time.Duration
	for i := range maxRoundsAhead {
		began := time.Now()
		if m.freeze != 0 {
			err = s.refresh(ctx, m.list, m.to, m.freeze)
		} else {
			_, err = s.round(ctx, m.list, m.to, &volumepb.Round{Rough: true})
		}
		took := time.Since(began)
		if err != nil || took < shortRound || i > 0 && took > before*3/4 {
			break
		}
		before = took
	}
	return err
}

// check fails if another leader has let the tasks start again.
func (m moving) check(set *set) error {
	now, err := set.same(m.list)
	if err == nil && slices.ContainsFunc(now, func(cp *volumes.Copy) bool { return set.records[cp.Name].Move != m.id || cp.Leaving == "" }) {
		return errkind.Unavailable("the leader has changed meanwhile: try again")
	}
	return err
}

// vacate returns when the tasks have ended. It looks again after each change: one that was being placed meanwhile is stopped then.
func (s *Server) vacate(ctx context.Context, m moving) error {
	w := s.env.Store.Watch(store.KindTask, store.KindNode)
	defer w.Close()
	for {
		w.Take()
		vacant, up := true, true
		err := s.change(ctx, m.list, func(set *set, cp *volumes.Copy, r *record) {
			r.Move = m.id
			vacant = set.catalog.Vacate(cp, m.to) && vacant
			up = feature.IsReady(set.tx.Node(cp.Node)) && feature.IsReady(set.tx.Node(m.to.Id))
		})
		if err == nil && !up {
			err = errkind.Unavailable("node %s or node %s has gone down", m.list[0].Hostname, m.to.Hostname)
		}
		if err != nil || vacant {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.C():
		}
	}
}
