package standby

import (
	"context"
	"crypto/subtle"
	"slices"

	"google.golang.org/grpc"

	"skein/agent/volumes"
	"skein/agent/volumes/snapshot"
	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Receive implements volumepb.NodeStandbysServer. The id of a round is a secret of the leader and the two nodes, and is good once.
func (s *Server) Receive(from grpc.BidiStreamingServer[volumepb.Part, volumepb.Part]) error {
	hello, err := from.Recv()
	if err != nil {
		return err
	}
	var round *volumepb.Round
	s.mu.Lock()
	if i := slices.IndexFunc(s.expected, func(r *volumepb.Round) bool {
		return subtle.ConstantTimeCompare([]byte(r.Id), []byte(hello.Round)) == 1
	}); i >= 0 {
		round = s.expected[i]
		s.expected = slices.Delete(s.expected, i, i+1)
	}
	s.mu.Unlock()
	if round == nil || len(hello.Volumes) != len(round.Volumes) {
		return api.ToGRPC(errkind.Denied("the leader has announced no such round of a standby copy"))
	}
	return api.ToGRPC(s.with(from.Context(), namesOf(round), func(ctx context.Context) error { return s.receive(ctx, from, round, hello) }))
}

func (s *Server) receive(ctx context.Context, from stream, round *volumepb.Round, hello *volumepb.Part) error {
	if err := s.keepIfAhead(namesOf(round), hello.Counts); err != nil {
		return err
	}

	had, err := s.copies.readStates(namesOf(round))
	if err != nil {
		return err
	}
	var list []state
	known := hello.Known
	for i, stamp := range round.Volumes {
		v := volumes.Volume{Name: stamp.Name, ID: stamp.Id, Generation: stamp.Generation, Labels: hello.Volumes[i].Labels}
		if size := hello.Volumes[i].Options[api.VolumeSize]; size != "" { // any other would have this node mount what the sender names
			v.Options = map[string]string{api.VolumeSize: size}
		}
		if err := s.Store.MakeStandby(v); err != nil {
			return err
		}
		list = append(list, state{Volume: v, Round: round.Id})
		// What the sender remembers of these files holds only if all of them are from the round that it names.
		if had[i].Round != known {
			known = ""
		}
	}
	if err := from.Send(&volumepb.Part{Known: known}); err != nil {
		return err
	}
	if known == "" {
		if err := s.describe(ctx, from, list); err != nil {
			return err
		}
	}
	changes := &partReader{ctx: ctx, stream: from}
	noteSnapshot := func(c *state) {
		c.Time = changes.last.GetTime()
		if counts := c.findCounts(changes.last.GetCounts()); counts != nil {
			c.Count = roundCount{Node: round.ToNode, Rounds: counts.ByNode[round.ToNode]}
		}
	}
	if err := s.copies.receive(had, list, round.Rough, changes, noteSnapshot); err != nil {
		return err
	}
	return from.Send(&volumepb.Part{End: true})
}

func (s *Server) describe(ctx context.Context, to stream, list []state) error {
	spool, err := s.Store.Scratch()
	if err != nil {
		return err
	}
	if err := snapshot.Describe(ctx, s.copies.trees(list), spool, &partWriter{stream: to}); err != nil {
		return err
	}
	return to.Send(&volumepb.Part{End: true})
}
