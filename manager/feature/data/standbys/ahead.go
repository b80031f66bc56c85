package standbys

import (
	"context"
	"fmt"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/shellquote"
)

// The nodes find out whether a standby copy is ahead of its volume, and remember it, because the store may have gone back in time too.

// NewerSpare is a former standby copy that has writes which its volume has lost by going back in time.
type NewerSpare struct {
	Name             string
	NodeID, Hostname string
	Volume, Stack    string
}

// NewerSpares returns those that the nodes of the cluster have reported.
func NewerSpares(tx store.ReadTx) (list []NewerSpare) {
	catalog := volumes.Open(tx, placement.Fits)
	for _, cp := range catalog.Readable() {
		if !cp.WasAhead || cp.State == volume.Missing || tx.Node(cp.Node) == nil {
			continue
		}
		of, _, isSpare := volume.ParseSpareName(cp.Name)
		if !isSpare {
			continue
		}

		spare := NewerSpare{Name: cp.Name, NodeID: cp.Node, Hostname: cp.Hostname, Volume: of}
		if data := catalog.Data(of); len(data) > 0 {
			spare.Stack = data[0].Stack
		}
		list = append(list, spare)
	}
	return list
}

// String is the text of the alert.
func (s NewerSpare) String() string {
	name := shellquote.Word(s.Name)
	return fmt.Sprintf(`volume %s went back in time, and its newer standby copy is kept. Use it with "skein volume adopt --spare %s %s", or delete it with "skein volume rm --node %s %s"`,
		s.Volume, name, shellquote.Word(s.Volume), shellquote.Word(s.Hostname), name)
}

// countedVolumes returns the stamps of some volumes by their node, unless that was removed.
func countedVolumes(tx store.ReadTx, names []string) map[string][]*volumepb.Stamp {
	catalog := volumes.Open(tx, placement.Fits)
	byNode := map[string][]*volumepb.Stamp{}
	for _, name := range names {
		for _, cp := range catalog.Shared(name) {
			if tx.Node(cp.Node) != nil {
				byNode[cp.Node] = append(byNode[cp.Node], wireStamp(name, cp.Stamp))
			}
		}
	}
	return byNode
}

// countsBeforeDrop returns what a node needs to tell whether its copies are ahead of their volumes.
func (s *Server) countsBeforeDrop(ctx context.Context, holderID string, names []string) (counts []*volumepb.RoundCounts, _ error) {
	var sources map[string][]*volumepb.Stamp
	err := s.env.Store.View(func(tx store.ReadTx) { sources = countedVolumes(tx, names) })
	if err != nil || len(sources) == 0 {
		return nil, err
	}

	// A former leader's round that arrived after the counting would make the copies seem ahead. Seal ends it, even if it then fails
	// because they are not whole.
	_ = s.Nodes.Call(ctx, holderID, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		_, err := c.Seal(ctx, &volumepb.Names{Names: names})
		return err
	})

	for nodeID, stamps := range sources {
		err := s.Nodes.Call(ctx, nodeID, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
			answer, err := c.Count(ctx, &volumepb.CountRequest{Volumes: stamps})
			counts = append(counts, answer.GetCounts()...)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return counts, nil
}
