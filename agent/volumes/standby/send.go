package standby

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/agent/volumes/snapshot"
	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// compareEvery is how long a sender goes by times and by the hashes that it has kept. Then both nodes read all files.
const compareEvery = 24 * time.Hour

// sender knows what a node has of some volumes after a round.
type sender struct {
	*snapshot.Sender
	round *volumepb.Round
	until time.Time
	timer *time.Timer
}

// takeSender returns the one that a round can go on from, nil if there is none. It ends others for the same copies.
func (s *Server) takeSender(r *volumepb.Round) (found *sender) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.senders = slices.DeleteFunc(s.senders, func(o *sender) bool {
		if o.round.ToNode != r.ToNode || !overlap(namesOf(o.round), namesOf(r)) {
			return false
		}
		if o.timer.Stop(); slices.EqualFunc(o.round.Volumes, r.Volumes, func(a, b *volumepb.Stamp) bool { return proto.Equal(a, b) }) {
			found = o
		} else {
			s.discard(o)
		}
		return true
	})
	return found
}

func (s *Server) keepSender(o *sender) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.senders = append(s.senders, o)
	round := o.round
	o.timer = time.AfterFunc(time.Until(o.until), func() { s.discard(s.takeSender(round)) })
}

func (s *Server) discard(o *sender) {
	if o == nil {
		return
	}
	if err := o.Close(); err != nil {
		s.Logger.Warn("remove the hashes of a standby copy; they go at the next start", "err", err)
	}
}

// settings fails unless this node has the very volumes of a round.
func (s *Server) settings(r *volumepb.Round) (list []*volumepb.Settings, _ error) {
	for _, want := range r.Volumes {
		if err := s.Store.Reload(want.Name); err != nil {
			return nil, err
		}
		v, err := s.Store.Get(want.Name)
		if err != nil || v.ID != want.Id || v.Generation != want.Generation {
			return nil, errkind.Precondition("volume %s is missing, or is not the data that the managers know", want.Name)
		}
		list = append(list, &volumepb.Settings{Labels: v.Labels, Options: v.Options})
	}
	if r.Stopped {
		return list, s.Engine.Movable(namesOf(r)...)
	}
	return list, nil
}

// Send implements volumepb.NodeStandbysServer.
func (s *Server) Send(ctx context.Context, r *volumepb.Round) (*volumepb.Sent, error) {
	t := &transfer{Server: s, round: r, asked: time.Now(), sender: s.takeSender(r), sent: &volumepb.Sent{Time: r.Time}}
	if err := t.run(ctx); err != nil {
		// The other node applies nothing of an unfinished round to a snapshot. If it had none, it no longer names the sender's last round,
		// and the next round begins afresh.
		if t.sender != nil && reason.Is(err, reason.PauseLimit) && t.sender.Rewind() {
			s.keepSender(t.sender)
		} else {
			s.discard(t.sender)
		}
		return nil, api.ToGRPC(err)
	}
	t.sent.LeftBehind = s.Engine.LeftBehind(namesOf(r))
	t.sender.round = r
	s.keepSender(t.sender)
	return t.sent, nil
}

// transfer is the sender's side of one round.
type transfer struct {
	*Server
	round  *volumepb.Round
	asked  time.Time
	sender *sender
	sent   *volumepb.Sent
}

func (t *transfer) run(ctx context.Context) error {
	settings, err := t.settings(t.round)
	if err != nil {
		return err
	}
	t.mu.Lock()
	dial := t.dial
	t.mu.Unlock()
	client, done, err := dial(t.round.ToNode, t.round.ToAddr)
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	to, err := client.Receive(ctx)
	if err != nil {
		return fmt.Errorf("the other node: %w", api.FromGRPC(err))
	}
	if err = t.agree(ctx, to, settings); err == nil {
		err = t.send(ctx, to)
	}
	if err != nil && !errors.Is(err, io.EOF) { // which says that the answer has the cause
		return err
	}
	if _, failed := next(ctx, to); failed != nil {
		return fmt.Errorf("the other node: %w", failed)
	}
	return err
}

// agree leaves a sender that knows what the other node has.
func (t *transfer) agree(ctx context.Context, to stream, settings []*volumepb.Settings) error {
	counts, err := t.counter.read(t.round.Volumes)
	if err != nil {
		return err
	}

	hello := &volumepb.Part{Round: t.round.Id, Volumes: settings, Counts: counts}
	if t.sender != nil {
		hello.Known = t.sender.round.Id
	}
	if err := to.Send(hello); err != nil {
		return err
	}
	answer, err := next(ctx, to)
	if err != nil {
		return fmt.Errorf("the other node: %w", err)
	}
	if hello.Known != "" && answer.Known == hello.Known {
		t.sender.Checkpoint()
		return nil
	}
	t.discard(t.sender)
	t.sender = nil
	spool, err := t.Store.Scratch()
	if err != nil {
		return err
	}
	var dirs []string
	for _, name := range namesOf(t.round) {
		dirs = append(dirs, t.Store.Path(name))
	}
	fresh, err := snapshot.NewSender(dirs, spool, t.Reserve)
	if err != nil {
		return err
	}
	t.sender = &sender{Sender: fresh, until: time.Now().Add(compareEvery)}
	return fresh.Learn(&partReader{ctx: ctx, stream: to})
}

func (t *transfer) send(ctx context.Context, to stream) error {
	still := func(ctx context.Context, read func(context.Context) error) error {
		const advice = `raise the standby's "freeze", or keep the volumes on XFS or btrfs`
		var began time.Time
		err := t.Engine.WhilePaused(ctx, namesOf(t.round), time.Duration(t.round.Freeze), advice, func(ctx context.Context) error {
			began = time.Now()
			return read(ctx)
		})
		t.sent.Time, t.sent.Paused = t.round.Time+int64(began.Sub(t.asked)), int64(time.Since(began)) // the leader's clock dates all snapshots
		return err
	}
	if t.round.Rough || t.round.Stopped {
		still = nil
	}
	out := &partWriter{stream: to}
	if err := t.sender.Send(ctx, out, still); err != nil {
		return err
	}
	if _, err := t.settings(t.round); err != nil { // they may have been replaced meanwhile
		return err
	}
	t.sent.Bytes = out.bytes

	// The round counts only now that the other node has compared the counts, so failed tries cannot catch up with a copy that is ahead.
	// And that node applies no round before its end, so a crash cannot leave this one behind.
	counts, err := t.counter.add(t.round)
	if err != nil {
		return err
	}
	return to.Send(&volumepb.Part{End: true, Time: t.sent.Time, Counts: counts})
}

// Release implements volumepb.NodeStandbysServer.
func (s *Server) Release(ctx context.Context, r *volumepb.Round) (*volumepb.Done, error) {
	last := s.takeSender(r)
	defer s.discard(last)
	return &volumepb.Done{}, api.ToGRPC(s.Engine.RemoveMoved(namesOf(r), func() error {
		if last == nil || last.round.Id != r.Id {
			return errkind.Precondition("its daemon does not know any more what it has sent")
		}
		for _, sent := range r.Volumes {
			if v, err := s.Store.Get(sent.Name); err != nil || v.ID != sent.Id || v.Generation > sent.Generation {
				return errkind.Conflict("volume %s was replaced or adopted meanwhile", sent.Name)
			}
		}
		same, err := last.Unchanged(ctx)
		if err == nil && !same {
			return errkind.Conflict("the files have changed since they were sent")
		}
		return err
	}))
}
