package standby

import (
	"fmt"
	"path/filepath"
	"slices"

	"skein/manager/api/volumepb"
)

// A machine that is put back to a snapshot of its disk has old files under the present stamp. Only the count of rounds shows that.

// roundCount is how many rounds a volume had sent to this node.
type roundCount struct {
	// Node is the id that this node had then. It gets another if it leaves the cluster and joins again.
	Node   string
	Rounds uint64
}

// findCounts returns the counts of the very data that the copy is of, nil if the list has none.
func (s state) findCounts(list []*volumepb.RoundCounts) *volumepb.RoundCounts {
	for _, counts := range list {
		stamp := counts.GetVolume()
		if stamp.GetName() == s.Name && stamp.GetId() == s.ID && stamp.GetGeneration() == s.Generation {
			return counts
		}
	}
	return nil
}

// isAheadOf reports whether the copy has a round that its volume does not remember sending.
func (s state) isAheadOf(source []*volumepb.RoundCounts) bool {
	counts := s.findCounts(source)
	return s.isWhole() && counts != nil && s.Count.Rounds > counts.ByNode[s.Count.Node]
}

// anyAhead reports whether one of some copies is ahead, or will be when its journal is applied. It writes nothing, so that copies can be
// dropped from a full disk.
func (c copies) anyAhead(names []string, source []*volumepb.RoundCounts) (bool, error) {
	var states []state
	for _, name := range names {
		var s state
		if err := read(filepath.Join(c.dir(name), copyFile), &s); err == nil { // Without a state, the files are no snapshot.
			states = append(states, s)
		}
	}

	err := c.journals(func(_ string, committed []state) error {
		if concerns(committed, names) {
			states = append(states, committed...)
		}
		return nil
	})
	return slices.ContainsFunc(states, func(s state) bool { return s.isAheadOf(source) }), err
}

// keepIfAhead makes spare volumes of some copies if one is ahead of its volume. They are of one moment, so all are kept.
// After an error the caller must leave the copies alone.
func (s *Server) keepIfAhead(names []string, source []*volumepb.RoundCounts) error {
	isAhead, err := s.copies.anyAhead(names, source)
	if err != nil || !isAhead {
		return err
	}

	list, err := s.copies.readStates(names)
	if err != nil {
		return err
	}

	var ahead, others []state
	for _, c := range list {
		c.WasAhead = c.isAheadOf(source)
		if c.WasAhead {
			ahead = append(ahead, c)
		} else {
			others = append(others, c)
		}
	}

	// Those that are ahead come last, so that after a crash the next call still has a reason to keep the rest.
	if _, err := s.keep(slices.Concat(others, ahead)); err != nil {
		return fmt.Errorf("its standby copy is newer than the volume, and cannot be kept as a spare: %w", err)
	}
	return nil
}
