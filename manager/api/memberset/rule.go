package memberset

import "fmt"

// Hold is why a member must not be stopped now.
type Hold struct {
	Set    string
	Member Member
	For    Member // the member that it waits for
}

// Holds returns why a member must keep running, or nil if it may be stopped.
//
// A member that does not serve is never held: replacing it costs the set nothing, and may be what repairs it. Nothing here delays a start.
// Force gives up on the members that are missing. It still waits for one that is expected back, so that the rest go one at a time.
func (s Set) Holds(m Member) *Hold {
	if !m.State.Serves() {
		return nil
	}
	var hold *Hold
	for _, other := range s.Members {
		givenUp := m.Forced && other.State == Missing
		if other.Name == m.Name || other.State == Healthy || givenUp {
			continue
		}
		// A missing member is named before any other, because only that one needs a person.
		if hold == nil || !hold.Lasts() && other.State == Missing {
			hold = &Hold{Set: s.Name, Member: m, For: other}
		}
	}
	return hold
}

// Waits returns the holds that an update or a drain is waiting on.
func (s Set) Waits() (holds []Hold) {
	for _, m := range s.Members {
		if hold := s.Holds(m); m.Due && hold != nil {
			holds = append(holds, *hold)
		}
	}
	return holds
}

// LastingHolds returns why members on a node could not be stopped without force, leaving out the holds that end by themselves.
func LastingHolds(sets []Set, nodeID string) (holds []Hold) {
	for _, s := range sets {
		for _, m := range s.Members {
			m.Forced = false
			if hold := s.Holds(m); m.NodeID == nodeID && hold != nil && hold.Lasts() {
				holds = append(holds, *hold)
			}
		}
	}
	return holds
}

// Lasts reports whether the hold may go on until somebody repairs the other member.
func (h Hold) Lasts() bool { return h.For.State == Missing }

// Cause says what is wrong with the other member. It may have a host name in it: escape it for a terminal.
func (h Hold) Cause() string {
	cause := fmt.Sprintf("member %s of set %s is %s", h.For.Name, h.Set, h.For.State)
	if h.For.Node != "" {
		cause += " (node " + h.For.Node + ")"
	}
	return cause
}

func (h Hold) String() string { return h.Member.Name + " keeps running while " + h.Cause() }
