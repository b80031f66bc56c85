package standbys

import (
	"context"
	"slices"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// maxAhead bounds by how many generations a node's word can raise that of a volume.
const maxAhead = 1 << 20

// handOver decides that the snapshot on a node takes the place of some copies. The store knows it first, and the node hears of it by promote:
// so no node ever has a generation that was not decided.
func (s *set) handOver(list []*volumes.Copy, node string, sealed *volumepb.Round) (out volume.Handover, _ error) {
	to := s.tx.Node(node)
	if to == nil {
		return out, errkind.Precondition("node %s was removed meanwhile", node)
	}
	list, err := s.same(list)
	if err != nil {
		return out, err
	}
	out = volume.Handover{Volumes: namesOf(list), From: list[0].Hostname, To: to.Hostname, Users: s.users()}
	for i, cp := range list {
		if there := s.catalog.On(cp.Name, node); there != nil && slices.Contains(s.catalog.Data(cp.Name), there) {
			return out, errkind.Precondition(`node %s has other data under the name %s: remove it, or use it with "skein volume adopt"`, to.Hostname, cp.Name)
		}
		r := s.records[cp.Name]
		stamp := s.catalog.HandOver(cp, to, min(sealed.Volumes[i].Generation, cp.Stamp.Generation+maxAhead))
		r.Handover, r.Move, r.Error = &handover{node, sealed.Id, stamp}, "", ""
	}
	return out, nil
}

func (s *set) handsOver() bool {
	return slices.ContainsFunc(s.names, func(name string) bool { return s.records[name].Handover != nil })
}

// promote has a node carry out the handovers of a volume's set. One that a person has overruled meanwhile is dropped.
func (s *Server) promote(ctx context.Context, name string) error {
	due := map[handover]*volumepb.Round{} // without their stamps
	err := s.update(ctx, name, func(set *set, _ store.WriteTx) error {
		clear(due)
		for _, name := range set.names {
			h := set.records[name].Handover
			if h == nil {
				continue
			}
			if cp := set.catalog.On(name, h.To); cp == nil || cp.Stamp != h.Stamp || set.tx.Node(h.To) == nil {
				set.records[name].Handover = nil
				continue
			}
			key := handover{To: h.To, Round: h.Round}
			if due[key] == nil {
				due[key] = &volumepb.Round{Id: h.Round}
			}
			due[key].Volumes = append(due[key].Volumes, wire(name, h.Stamp))
		}
		return nil
	})
	for h, round := range due {
		if err == nil {
			err = s.promoteOn(ctx, h.To, round)
		}
	}
	if err != nil {
		return errkind.Reword(err, "its tasks wait until the copy is made the volume, which the cluster keeps trying: %v", err)
	}
	return nil
}

func (s *Server) promoteOn(ctx context.Context, node string, round *volumepb.Round) error {
	err := s.Nodes.Call(ctx, node, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		_, err := c.Promote(ctx, round)
		return err
	})
	if err != nil {
		return err
	}
	return s.update(ctx, round.Volumes[0].Name, func(set *set, _ store.WriteTx) error {
		for _, v := range round.Volumes {
			if r := set.records[v.Name]; r != nil {
				r.Handover, r.Error = nil, ""
				r.release(node)
			}
		}
		return nil
	})
}
