package standbys

import (
	"cmp"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/runtime/errkind"
)

// patience is how long the node of a standby copy may be down before another gets one.
const patience = 10 * time.Minute

// statusSince returns when a node was last marked ready or down.
func statusSince(n *store.Node) time.Time { return time.Unix(0, n.GetStatus().GetSince()) }

// unfitReason returns why a node cannot take the volumes and their tasks, "" if it can.
func (s *volumeSet) unfitReason(n *store.Node, source primary) string {
	switch {
	case n.Id == source.nodeID():
		return "has them already"
	case !s.isUp(n.Id):
		return "is not up"
	case n.Availability != "active":
		return "takes no tasks"
	}
	for _, svc := range s.services {
		if !placement.Fits(svc.Spec, n) {
			return "does not meet the constraints of service " + svc.Name
		}
	}
	for _, name := range s.names {
		// What a replica that was scaled away has left there is not copied, so it is not in the way.
		isLeftOver := volume.IsUnnamedName(name) && !slices.Contains(source.names(), name)
		if !isLeftOver && s.hasOtherData(n.Id, name) {
			return "has other data under the name " + name
		}
		if slices.Contains(s.records[name].ToKeep, n.Id) {
			return "still has the standby copy of the former data of " + name
		}
	}
	return ""
}

func (s *volumeSet) hasOtherData(nodeID, name string) bool {
	cp := s.catalog.On(name, nodeID)
	return cp != nil && slices.Contains(s.catalog.Data(name), cp)
}

// candidate is a node that could have the standby copy.
type candidate struct {
	node *store.Node
	// hasBadDisk: a round to it is likely to fail.
	hasBadDisk bool
	// hasPart: it has files from an earlier round, so less has to be sent.
	hasPart bool
	// carriesQuorum: without it there is no leader. As it is the witness too, nobody would renew the lease of the healthy primary.
	carriesQuorum bool
	// hasOtherSlot: a failover to it would put two replicas, or two members of a set, on one machine.
	hasOtherSlot bool
	copies       int
}

// compareCandidates orders nodes from the best to the worst.
func compareCandidates(a, b candidate) int {
	return cmp.Or(
		falseFirst(a.hasBadDisk, b.hasBadDisk),
		falseFirst(!a.hasPart, !b.hasPart),
		falseFirst(a.carriesQuorum, b.carriesQuorum),
		falseFirst(a.hasOtherSlot, b.hasOtherSlot),
		cmp.Compare(a.copies, b.copies),
		cmp.Compare(a.node.Hostname, b.node.Hostname),
	)
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// chooseNode returns the node for the standby copy: the one that has it, else the best that fits. With its error it returns the node that
// has the copy, if one does.
func (s *volumeSet) chooseNode(source primary, now time.Time) (*store.Node, error) {
	last, _ := s.newestSnapshot(source)
	current := s.tx.Node(last.Node)
	if current != nil {
		isExpectedBack := !s.isUp(current.Id) && now.Before(statusSince(current).Add(patience))
		// Its volumes may be on another disk than the bad one, so it keeps the copy for as long as the rounds succeed.
		refusesRounds := hasDiskCondition(current) && s.records[source[0].Name].Error != ""
		isUsable := s.unfitReason(current, source) == "" && !refusesRounds
		if isExpectedBack || isUsable {
			return current, nil
		}
	}
	copies := map[string]int{}
	for _, doc := range records.List(s.tx, "") {
		for _, id := range doc.Value.Holders {
			copies[id]++
		}
	}
	var candidates []candidate
	for _, n := range s.tx.Nodes() {
		if s.unfitReason(n, source) != "" {
			continue
		}
		hasMember := func(svc *store.Service) bool { return memberstate.HasMemberOn(s.tx, svc, n.Id) }
		candidates = append(candidates, candidate{
			node:          n,
			hasBadDisk:    s.hasBadDisk(n, source),
			hasPart:       slices.Contains(s.records[source[0].Name].Holders, n.Id),
			carriesQuorum: carriesQuorum(s.tx, n.Id),
			hasOtherSlot:  s.otherSlotOn(n.Id) != nil || slices.ContainsFunc(s.services, hasMember),
			copies:        copies[n.Id],
		})
	}
	if len(candidates) == 0 {
		return current, errkind.Precondition("no other node is up that its services may run on: add one, or widen their constraints")
	}
	return slices.MinFunc(candidates, compareCandidates).node, nil
}

// carriesQuorum reports whether the managers lose their majority with one node.
func carriesQuorum(tx store.ReadTx, nodeID string) bool {
	if tx.Node(nodeID).GetRole() != api.RoleManager {
		return false
	}
	managers := 0
	for _, n := range tx.Nodes() {
		if n.Role == api.RoleManager {
			managers++
		}
	}
	return managers-1 <= managers/2
}

// otherSlotOn returns a replica outside the set that has its volume on a node under the same template as one of the set's, nil if none has.
func (s *volumeSet) otherSlotOn(nodeID string) (other *slot) {
	for _, svc := range s.services {
		s.tx.EachVolumeHome(svc.Id, func(number uint64, name, home string) {
			isInSet := slices.ContainsFunc(s.slots, func(own *slot) bool { return own.service == svc && own.number == number })
			if home == nodeID && volume.IsTemplate(name) && !isInSet {
				other = &slot{service: svc, number: number}
			}
		})
	}
	return other
}
