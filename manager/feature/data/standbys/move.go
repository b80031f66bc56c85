package standbys

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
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

func (s *Server) handleMove(ctx context.Context, _ feature.Request, r volume.Request) (out volume.Handover, err error) {
	err = s.runExclusively(ctx, r.Name, func(ctx context.Context) (err error) {
		out, err = s.moveAnyKind(ctx, r.Name, r.Node)
		return err
	})
	if err != nil {
		return out, errkind.Reword(err, "move volume %.200s: %v", r.Name, err)
	}
	return out, nil
}

// move is one that is under way.
type move struct {
	id     string
	source primary
	to     *store.Node
	// freeze is not 0 if that node has the standby copy, which must stay a snapshot.
	freeze time.Duration
	// otherData has the paths at which the source's node has seen data of the tasks in volumes outside the set.
	otherData []string
}

func newMove(source primary, to *store.Node) *move {
	return &move{id: rand.Text(), source: source, to: to}
}

func (m *move) noteOtherData(sent *volumepb.Sent) {
	m.otherData = append(m.otherData, sent.GetLeftBehind()...)
	slices.Sort(m.otherData)
	m.otherData = slices.Compact(m.otherData)
}

func (s *volumeSet) checkInOrder(source primary) error {
	for _, cp := range source {
		if !s.inOrder(primary{cp}) {
			return errkind.Precondition("volume %s on node %s is %s, or that node has not confirmed it yet", cp.Name, cp.Hostname, s.catalog.State(cp))
		}
	}
	return nil
}

// checkTarget refuses a node that was drained after the move was planned: the tasks could not start there, and it may be about to leave.
func (s *volumeSet) checkTarget(m *move) error {
	if m.to.Availability != "drain" && s.tx.Node(m.to.Id).GetAvailability() == "drain" {
		return errkind.Precondition("node %s was drained meanwhile: move the volume to another node", m.to.Hostname)
	}
	return nil
}

// planMove returns the move to a node, or with "" to the one that suits best.
func (s *volumeSet) planMove(source primary, node string, now time.Time) (*move, error) {
	if err := s.checkInOrder(source); err != nil {
		return nil, err
	}
	if path := s.bindWithData(); path != "" {
		return nil, errkind.Precondition("%s", bindAdvice(path))
	}
	// The store moves the homes of one template on a node together, so the moved task could not be placed while the other one runs.
	if other := s.otherSlotOn(source.nodeID()); other != nil {
		return nil, errkind.Precondition(`replica %d of service %s has its volume on node %s too, and the two cannot part while they run: scale the service to 0, and name both to "skein volume mv"`,
			other.number, other.service.Name, source.hostname())
	}
	var to *store.Node
	var err error
	if node == "" {
		to, err = s.chooseNode(source, now.Add(patience)) // A move does not wait for a standby's node that is down.
	} else {
		to, err = s.tx.FindNode(node)
	}
	if err != nil {
		return nil, err
	}
	if why := s.unfitReason(to, source); why != "" {
		return nil, errkind.Precondition("node %s %s", to.Hostname, why)
	}
	m := newMove(source, to)
	if slices.ContainsFunc(source, func(cp *volumes.Copy) bool { return s.records[cp.Name].Node == to.Id }) {
		m.freeze = volume.DefaultStandby("").Freeze
		if s.policy != nil {
			m.freeze = max(m.freeze, s.policy.Freeze)
		}
	}
	return m, nil
}

// move copies, stops the tasks, sends the rest, and hands over. Until then a failure changes nothing: the next job of the set lets the tasks
// start again where they were.
func (s *Server) move(ctx context.Context, name, node string) (out volume.Handover, _ error) {
	var m *move
	err := s.withVolumeSet(name, func(set *volumeSet, source primary) (err error) {
		m, err = set.planMove(source, node, time.Now())
		return err
	})
	if err != nil {
		return out, err
	}
	if err := s.copyAhead(ctx, m); err != nil {
		return out, err
	}
	stopped := time.Now()
	if err := s.stopTasks(ctx, m); err != nil {
		return out, err
	}
	last, err := s.sendRest(ctx, m)
	if err != nil {
		return out, err
	}
	out, err = s.finishMove(ctx, m, last)
	if err != nil {
		return out, err
	}
	out.Stopped = time.Since(stopped)
	s.env.Log.Info("volumes moved", "volumes", out.Volumes, "from", out.From, "to", out.To, "author", api.AuthorFrom(ctx).String())
	err = s.Nodes.Call(ctx, m.source.nodeID(), func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		_, err := c.Release(ctx, last)
		return err
	})
	if err != nil {
		out.Kept = err.Error()
	}
	return out, nil
}

func (s *Server) copyAhead(ctx context.Context, m *move) error {
	var before time.Duration
	for i := range maxRoundsAhead {
		began := time.Now()
		var sent *volumepb.Sent
		var err error
		if m.freeze != 0 {
			sent, err = s.refresh(ctx, m.source, m.to, m.freeze)
		} else {
			sent, err = s.runRound(ctx, m.source, m.to, &volumepb.Round{Rough: true})
		}
		if err != nil {
			return err
		}
		m.noteOtherData(sent)
		took := time.Since(began)
		hasStalled := i > 0 && took > before*3/4
		if took < shortRound || hasStalled {
			break
		}
		before = took
	}
	return nil
}

// stopTasks returns when the tasks have ended. It looks again after each change, so one that was being placed meanwhile is stopped too.
func (s *Server) stopTasks(ctx context.Context, m *move) error {
	watcher := s.env.Store.Watch(store.KindTask, store.KindNode)
	defer watcher.Close()
	for {
		watcher.Discard()
		var allEnded bool
		err := s.updateSource(ctx, m.source, func(set *volumeSet, current primary) error {
			if !set.isUp(current.nodeID()) || !set.isUp(m.to.Id) {
				return errkind.Unavailable("node %s or node %s has gone down", current.hostname(), m.to.Hostname)
			}
			if err := set.checkTarget(m); err != nil {
				return err
			}
			allEnded = true
			for _, cp := range current {
				set.records[cp.Name].Move = m.id
				if !set.catalog.Vacate(cp, m.to) {
					allEnded = false
				}
			}
			return nil
		})
		if err != nil || allEnded {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watcher.C():
		}
	}
}

// sendRest runs the round after the tasks have stopped. The source's node checks that nothing writes, and that it has the very data which
// the managers know. If it cannot read a file, the standby's node discards the round.
func (s *Server) sendRest(ctx context.Context, m *move) (*volumepb.Round, error) {
	last := &volumepb.Round{Stopped: true}
	sent, err := s.runRound(ctx, m.source, m.to, last)
	m.noteOtherData(sent)
	return last, err
}

// finishMove makes the copies of the last round the volumes.
func (s *Server) finishMove(ctx context.Context, m *move, last *volumepb.Round) (out volume.Handover, _ error) {
	err := s.updateSource(ctx, m.source, func(set *volumeSet, current primary) (err error) {
		for _, cp := range current {
			// Another leader may have let the tasks start again.
			if set.records[cp.Name].Move != m.id || cp.Leaving == "" {
				return errkind.Unavailable("the leader has changed meanwhile: try again")
			}
		}
		if err := set.checkTarget(m); err != nil {
			return err
		}
		leftBehind := set.leftBehind(m)
		out, err = set.handOver(current, m.to.Id, last)
		out.LeftBehind = leftBehind
		return err
	})
	if err != nil {
		return out, err
	}
	return out, s.promote(ctx, m.source[0].Name)
}

// leftBehind says which data of the tasks a move does not take along, "" if it takes all.
func (s *volumeSet) leftBehind(m *move) string {
	if path := s.bindWithData(); path != "" {
		return "the bind " + path + " is not copied"
	}
	if len(m.otherData) > 0 {
		return fmt.Sprintf("the tasks had data at %s in a volume that no other task gets, and start empty there. Give that volume a name", strings.Join(m.otherData, ", "))
	}
	return ""
}
