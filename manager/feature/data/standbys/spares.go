package standbys

import (
	"context"
	"fmt"
	"slices"

	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
)

// A standby copy whose source a person has removed or replaced may have the only copy of the newest writes. It becomes a spare volume.

// replacedVolumes returns those whose standby copy is of data that tasks no longer start on. A source that is only missing or out of reach
// is not replaced: its standby copy stays ready for a failover.
func (s *volumeSet) replacedVolumes() (names []string) {
	for _, name := range s.names {
		of := s.records[name].Of
		if of == (volumes.Stamp{}) {
			continue
		}
		if !slices.ContainsFunc(s.catalog.Shared(name), func(cp *volumes.Copy) bool { return cp.Continues(of) }) {
			names = append(names, name)
		}
	}
	return names
}

// markUnwanted notes whether the standby copies could be deleted now, if their nodes were up. Once the source is gone, it is too late to tell
// a stack that was removed with its volumes from a dead machine's copy that was given up.
func (s *volumeSet) markUnwanted() {
	source, err := s.primary()
	if err != nil || len(s.replacedVolumes()) > 0 {
		return
	}
	unwanted := s.policy == nil && s.inOrder(source)
	for _, r := range s.records {
		r.Unwanted = unwanted && r.Holders != nil
	}
}

// BeforeRemove is called before a person removes a copy of a volume, so that the set's own job need not be faster than they are.
func (s *Server) BeforeRemove(ctx context.Context, name string) error {
	hasRecord := false
	s.env.Store.View(func(tx store.ReadTx) { hasRecord = tx.Document(records.ID(name)) != nil })
	if !hasRecord {
		return nil
	}
	return s.updateSet(ctx, name, func(set *volumeSet, _ store.WriteTx) error {
		set.markUnwanted()
		return nil
	})
}

// retireReplaced takes the standby copies of removed or replaced data out of service.
func (s *volumeSet) retireReplaced() {
	mustKeep := false
	for _, name := range s.replacedVolumes() {
		r := s.records[name]
		isRemoved := len(s.catalog.Data(name)) == 0
		if r.Unwanted && isRemoved {
			r.snapshot = snapshot{}
			r.Of = volumes.Stamp{}
		} else {
			mustKeep = true
		}
	}
	if !mustKeep {
		return
	}
	// The copies of a set are of one moment, and one of them may be useless without the others. So all are kept.
	for _, r := range s.records {
		for _, nodeID := range r.Holders {
			r.ToKeep = withNode(r.ToKeep, nodeID)
			r.forgetHolder(nodeID)
		}
		r.Error = ""
	}
}

// copiesOnOneNode returns the first node that nodesOf names for any volume of the set, and all volumes for which it names that node.
func (s *volumeSet) copiesOnOneNode(nodesOf func(*record) []string, isDue func(nodeID string) bool) (nodeID string, names []string) {
	for _, name := range s.names {
		for _, id := range nodesOf(s.records[name]) {
			if nodeID == "" && isDue(id) {
				nodeID = id
			}
			if id == nodeID {
				names = append(names, name)
			}
		}
	}
	return nodeID, names
}

func (s *Server) keepJob(set *volumeSet) feature.Job {
	nodeID, names := set.copiesOnOneNode(func(r *record) []string { return r.ToKeep }, set.isUp)
	if nodeID == "" || set.isHeld() {
		return feature.Job{}
	}
	return feature.Job{Kind: "keep", Nodes: []string{nodeID}, Run: func(ctx context.Context) error { return s.keepAsSpares(ctx, nodeID, names) }}
}

func (s *Server) keepAsSpares(ctx context.Context, nodeID string, names []string) error {
	if err := s.env.Linearize(ctx); err != nil {
		return err
	}
	spares, err := s.callKeep(ctx, nodeID, &volumepb.KeepRequest{Names: names})
	if err != nil {
		return err
	}
	if len(spares) > 0 {
		s.env.Log.Warn("standby copies of removed or replaced data are kept as spare volumes", "volumes", names, "spares", spares, "node", nodeID)
	}
	return s.updateRecords(ctx, names, func(r *record) { r.ToKeep = withoutNode(r.ToKeep, nodeID) })
}

func (s *Server) callKeep(ctx context.Context, nodeID string, request *volumepb.KeepRequest) (spares []string, _ error) {
	err := s.Nodes.Call(ctx, nodeID, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		answer, err := c.Keep(ctx, request)
		spares = answer.GetNames()
		return err
	})
	return spares, err
}

// pendingSpare says where a copy of a volume waits to become a spare, "" if none does.
func (s *volumeSet) pendingSpare(name string) string {
	for _, nodeID := range s.records[name].ToKeep {
		n := s.tx.Node(nodeID)
		if n == nil {
			continue
		}
		when := "as soon as that node has renamed it"
		switch {
		case s.isHeld():
			when = `after "skein backup resume"`
		case n.IsTooOld():
			when = "when that node is upgraded"
		case !s.isUp(nodeID):
			when = "when that node is back"
		}
		return fmt.Sprintf("the standby copy of its former data is kept on node %s, and becomes a spare volume %s", n.Hostname, when)
	}
	return ""
}
