package standbys

import (
	"context"
	"slices"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// maxAhead bounds by how many generations a node's word can raise that of a volume.
const maxAhead = 1 << 20

// handOver decides that the snapshot on a node takes the place of some copies. The store knows it first, and the node hears of it by promote.
// So no node ever has a generation that was not decided.
func (s *volumeSet) handOver(copies primary, nodeID string, sealed *volumepb.Round) (out volume.Handover, _ error) {
	to := s.tx.Node(nodeID)
	if to == nil {
		return out, errkind.Precondition("node %s was removed meanwhile", nodeID)
	}
	copies, err := s.verifyUnchanged(copies)
	if err != nil {
		return out, err
	}
	out = volume.Handover{Volumes: copies.names(), From: copies.hostname(), To: to.Hostname, Users: s.serviceNames()}
	for i, cp := range copies {
		if s.hasOtherData(nodeID, cp.Name) {
			return out, errkind.Precondition(`node %s has other data under the name %s: remove it, or use it with "skein volume adopt"`, to.Hostname, cp.Name)
		}
		generation := min(sealed.Volumes[i].Generation, cp.Stamp.Generation+maxAhead)
		r := s.records[cp.Name]
		r.Handover = &handover{To: nodeID, Round: sealed.Id, Stamp: s.catalog.HandOver(cp, to, generation)}
		r.Move = ""
		r.Error = ""
	}
	return out, nil
}

func (s *volumeSet) isHandingOver() bool {
	return slices.ContainsFunc(s.names, func(name string) bool { return s.records[name].Handover != nil })
}

// duePromotions returns what nodes have yet to do for the handovers of a set, as rounds with ToNode. It forgets a handover that a person has
// overruled meanwhile.
func (s *volumeSet) duePromotions() (rounds []*volumepb.Round) {
	for _, name := range s.names {
		h := s.records[name].Handover
		if h == nil {
			continue
		}
		cp := s.catalog.On(name, h.To)
		if cp == nil || cp.Stamp != h.Stamp || s.tx.Node(h.To) == nil {
			s.records[name].Handover = nil
			continue
		}
		i := slices.IndexFunc(rounds, func(r *volumepb.Round) bool { return r.Id == h.Round && r.ToNode == h.To })
		if i < 0 {
			i = len(rounds)
			rounds = append(rounds, &volumepb.Round{Id: h.Round, ToNode: h.To})
		}
		// Tasks wait only for their named volumes, so the anonymous ones must be in place before those.
		position := len(rounds[i].Volumes)
		if cp.Kind == volume.Unnamed {
			position = 0
		}
		rounds[i].Volumes = slices.Insert(rounds[i].Volumes, position, wireStamp(name, h.Stamp))
	}
	return rounds
}

// promote has a node carry out the handovers of a volume's set.
func (s *Server) promote(ctx context.Context, name string) error {
	var due []*volumepb.Round
	err := s.updateSet(ctx, name, func(set *volumeSet, _ store.WriteTx) error {
		due = set.duePromotions()
		return nil
	})
	for _, round := range due {
		if err == nil {
			err = s.promoteRound(ctx, round)
		}
	}
	if err != nil {
		return errkind.Reword(err, "its tasks wait until the copy is made the volume, which the cluster keeps trying: %v", err)
	}
	return nil
}

func (s *Server) promoteRound(ctx context.Context, round *volumepb.Round) error {
	err := s.Nodes.Call(ctx, round.ToNode, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		_, err := c.Promote(ctx, round)
		return err
	})
	if err != nil {
		return err
	}
	var names []string
	for _, v := range round.Volumes {
		names = append(names, v.Name)
	}
	return s.updateRecords(ctx, names, func(r *record) {
		r.Handover = nil
		r.Error = ""
		r.forgetHolder(round.ToNode)
	})
}
