package diagnose

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/memberset"
	"skein/runtime/shellquote"
)

// checkMembers explains an update or a drain that waits for another member of the service's set.
func (s *service) checkMembers() (found []Finding) {
	if s.Spec.Labels[memberset.Label] == "" {
		return nil
	}
	for _, set := range s.memberSets() {
		for _, hold := range set.Waits() {
			if hold.Member.ServiceID == s.ID {
				found = append(found, s.explainHold(hold))
			}
		}
	}
	return found
}

func (s *service) explainHold(hold memberset.Hold) Finding {
	if !hold.Lasts() {
		return advice("member-waits", Fix{}.WithNote("Members are replaced one at a time."), "%s", hold)
	}
	force := "skein deploy --force --supersede"
	if node := s.byID[hold.Member.NodeID]; node.Spec.Availability == swarm.NodeAvailabilityDrain {
		force = "skein node update --availability drain --force " + shellquote.Word(s.ref(node))
	} else if s.Spec.Labels[stackLabel] == "" {
		force = "skein service update --label-rm " + memberset.Label + " " + shellquote.Word(s.Spec.Name)
	}
	return problem("member-waits", run("skein why {}", hold.For.Name).WithNote("To go on without that member: %s", force), "%s", hold)
}

// noNodeApart explains a member for which each of the usable nodes has another member already.
func (s *service) noNodeApart(set string, usable int) Finding {
	fix := Fix{}.WithNote("Add a node, or remove the label %s to let members share one.", memberset.Label)
	return problem("members-apart", fix, "each suitable node (%d) has a member of set %s already", usable, set)
}
