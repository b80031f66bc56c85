package volumesync

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/volumepb"
)

// carryOut does the switches of an answer whose writers have stopped. The leader repeats each until a report shows it done. The caller has
// the turn, so no report or claim sees the middle of a switch.
func (s *Syncer) carryOut(switches []*volumepb.Switch) {
	problems := map[string]string{}
	for _, order := range switches {
		name := order.GetStamp().GetName()
		if order.TooEarly || s.endingHolder("", name) != "" || s.endingHolder("", order.Spare) != "" {
			continue
		}
		if slices.ContainsFunc(order.Inner, func(inner *volumepb.Stamp) bool { return s.endingHolder("", inner.Name) != "" }) {
			continue
		}
		aside, err := s.disk.Switch(order)
		if err != nil {
			problems[name] = strings.ToValidUTF8(err.Error(), "?") // A report takes only text.
			continue
		}
		s.log.Info("spare switched in", "volume", name, "spare", order.Spare, "aside", aside)
	}
	s.switchProblems = problems
}

// Replace has a spare switched in for this node's copy of a volume, and returns the name under which the former data is kept.
func (s *Syncer) Replace(ctx context.Context, name, spare string) (aside string, _ error) {
	answer, err := s.askToReplace(ctx, name, spare)
	nobodyDecides := errors.Is(err, api.ErrNoCluster) || errdefs.IsNotImplemented(err) || answer.GetUnused()
	if !nobodyDecides {
		return answer.GetAside(), err
	}
	// Nobody stops a writer then either, and the disk refuses the switch while there is one.
	defer s.Changed()
	return s.disk.Switch(&volumepb.Switch{Stamp: &volumepb.Stamp{Name: name, Id: rand.Text(), Generation: 1}, Spare: spare})
}

// askToReplace does not take the turn, since the leader answers only after further reports.
func (s *Syncer) askToReplace(ctx context.Context, name, spare string) (*volumepb.Replaced, error) {
	cluster := s.currentCluster()
	if cluster == nil {
		return nil, api.ErrNoCluster
	}
	leader, done, err := cluster.Leader()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoLeader, err)
	}
	defer done()
	answer, err := leader.Replace(ctx, &volumepb.ReplaceRequest{NodeId: cluster.NodeID, Name: name, Spare: spare})
	return answer, api.FromGRPC(err)
}
