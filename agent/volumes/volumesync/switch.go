package volumesync

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

// carryOut does the switches of an answer whose writers have stopped. The leader repeats each until a report shows it done. The caller has
// the turn, so no report or claim sees the middle of a switch.
func (s *Syncer) carryOut(switches []*volumepb.Switch) {
	problems := map[string]string{}
	for _, set := range decidedTogether(switches) {
		due := slices.DeleteFunc(slices.Clone(set), s.isTooEarly)
		if len(due) == 0 {
			continue
		}

		stampErr := s.stampSpares(set)
		for _, order := range due {
			err := stampErr
			if err == nil {
				err = s.switchIn(order)
			}
			if err != nil {
				problems[order.GetStamp().GetName()] = strings.ToValidUTF8(err.Error(), "?") // A report takes only text.
			}
		}
	}
	s.switchProblems = problems
}

// decidedTogether groups switches by the command that has asked for them. What one command puts aside has the same time in its name.
func decidedTogether(switches []*volumepb.Switch) (sets [][]*volumepb.Switch) {
	byTime := map[int64][]*volumepb.Switch{}
	for _, order := range switches {
		_, decided, _ := volume.ParseAsideName(order.Aside)
		byTime[decided.Unix()] = append(byTime[decided.Unix()], order)
	}

	for _, decided := range slices.Sorted(maps.Keys(byTime)) {
		sets = append(sets, byTime[decided])
	}
	return sets
}

// isTooEarly reports whether a task that has data of a switch has yet to end.
func (s *Syncer) isTooEarly(order *volumepb.Switch) bool {
	isHeld := func(name string) bool { return s.endingHolder("", name) != "" }
	if order.TooEarly || isHeld(order.GetStamp().GetName()) || isHeld(order.Spare) {
		return true
	}
	return slices.ContainsFunc(order.Inner, func(inner *volumepb.Stamp) bool { return isHeld(inner.Name) })
}

// stampSpares gives the spares of some switches the stamps that their volumes are to get, before the first of them is renamed. Should the
// node die and the cluster forget the switches, a spare that is newer than its volume shows what was left undone.
func (s *Syncer) stampSpares(set []*volumepb.Switch) error {
	for _, order := range set {
		// Any other spare is a volume in its own right, and stays that if the switch is called off.
		if _, _, isKept := volume.ParseKeptName(order.Spare); !isKept {
			continue
		}

		stamp := &volumepb.Stamp{Name: order.Spare, Id: order.GetStamp().GetId(), Generation: order.GetStamp().GetGeneration()}
		if err := s.disk.Stamp(stamp); err != nil {
			return fmt.Errorf("store the identity of spare %s: %w", order.Spare, err)
		}
	}
	return nil
}

func (s *Syncer) switchIn(order *volumepb.Switch) error {
	aside, err := s.disk.Switch(order)
	if err == nil {
		s.log.Info("spare switched in", "volume", order.GetStamp().GetName(), "spare", order.Spare, "aside", aside)
	}
	return err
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
