package volumeserver

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sync/errgroup"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// refreshTimeout bounds the wait for nodes that are asked what they have. What they said last counts for those that take longer.
const refreshTimeout = 10 * time.Second

const refreshesAtOnce = 32

func (s *Server) view(f func(store.ReadTx, *volumes.Catalog)) error {
	return s.env.Store.View(func(tx store.ReadTx) { f(tx, volumes.Open(tx, placement.Fits)) })
}

func (s *Server) list(ctx context.Context, r feature.Request) ([]volume.Volume, error) {
	list, nodes, err := s.selected(r)
	if err != nil || r.Query.Get("measure") != "1" {
		return list, err
	}
	s.refreshAll(ctx, nodes, &volumepb.RefreshRequest{Measure: true})
	list, _, err = s.selected(r)
	return list, err
}

// selected returns the volumes that a query asks for, and those of their nodes that are up.
func (s *Server) selected(r feature.Request) (list []volume.Volume, nodes []*store.Node, err error) {
	undecodable := s.view(func(tx store.ReadTx, c *volumes.Catalog) {
		var only *store.Node
		if ref := r.Query.Get("node"); ref != "" {
			if only, err = tx.FindNode(ref); err != nil {
				return
			}
		}
		name, stack := r.Query.Get("name"), r.Query.Get("stack")
		asked := map[string]bool{}
		list = []volume.Volume{}
		all := c.List()
		for _, describe := range s.Describe {
			all = describe(tx, all)
		}
		if stack != "" && s.External != nil {
			markExternal(all, s.External(tx, stack))
		}
		if stack != "" && s.OfOtherStacks != nil {
			markHeld(all, stack, s.OfOtherStacks(tx, stack))
		}
		for _, v := range all {
			// Clients delete what this list has for a stack, so only one that asks for the volumes that must stay gets them.
			mustStay := v.External || len(v.HeldBy) > 0
			if mustStay && r.Query.Get("external") != "1" {
				continue
			}
			v.Copies = slices.DeleteFunc(v.Copies, func(cp volume.Copy) bool { return only != nil && cp.NodeID != only.Id })
			otherName := name != "" && v.Name != name
			otherStack := stack != "" && v.Stack != stack
			otherNode := only != nil && (len(v.Copies) == 0 || v.Kind == volume.Cluster)
			if otherName || otherStack || otherNode {
				continue
			}
			list = append(list, v)
			for _, cp := range v.Copies {
				if n := tx.Node(cp.NodeID); !asked[cp.NodeID] && swarm.NodeState(n.GetStatus().GetState()) == swarm.NodeStateReady {
					asked[cp.NodeID] = true
					nodes = append(nodes, n)
				}
			}
		}
	})
	return list, nodes, cmp.Or(undecodable, err)
}

// call has a node do something with its volumes.
func (s *Server) call(n *store.Node, f func(volumepb.NodeVolumesClient) error) error {
	if err := volumes.CheckNotTooOld(n); err != nil {
		return err
	}

	client, done, err := s.Node(n)
	if err != nil {
		return fmt.Errorf("node %s: %w", n.Hostname, err)
	}
	defer done()
	if err := api.FromGRPC(f(client)); err != nil {
		return fmt.Errorf("node %s: %w", n.Hostname, err)
	}
	return nil
}

func (s *Server) refresh(ctx context.Context, n *store.Node, r *volumepb.RefreshRequest) error {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	return s.call(n, func(c volumepb.NodeVolumesClient) error {
		_, err := c.Refresh(ctx, r)
		return err
	})
}

func (s *Server) handle(f verb) func(context.Context, feature.Request, volume.Request) (volume.Outcome, error) {
	return func(ctx context.Context, _ feature.Request, req volume.Request) (volume.Outcome, error) {
		if req.Name == "" || len(req.Name) > maxName {
			return volume.Outcome{}, errkind.Invalid("name a volume, in at most %d bytes", maxName)
		}
		return f(ctx, req)
	}
}

type verb func(context.Context, volume.Request) (volume.Outcome, error)

// restamp has the nodes of a volume store the identities that a decision has given their copies. One that is away does so when it is back.
func (s *Server) restamp(ctx context.Context, name string) {
	_, nodes, _ := s.selected(feature.Request{Query: url.Values{"name": {name}}}) // only the name of a node can be wrong
	s.refreshAll(ctx, nodes, &volumepb.RefreshRequest{})
}

func (s *Server) refreshAll(ctx context.Context, nodes []*store.Node, r *volumepb.RefreshRequest) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(refreshesAtOnce)
	for _, n := range nodes {
		g.Go(func() error {
			if err := s.refresh(ctx, n, r); err != nil {
				s.env.Log.Debug("ask a node for its volumes", "err", err)
			}
			return nil
		})
	}
	_ = g.Wait() // errors are in the log
}

// Remove has the node delete its copy, or forgets one that no node can be asked for.
func (s *Server) Remove(ctx context.Context, r volume.Request) (out volume.Outcome, err error) {
	if s.BeforeRemove != nil {
		if err := s.BeforeRemove(ctx, r.Name); err != nil {
			return out, err
		}
	}
	var node *store.Node
	err = s.decide(ctx, func(c *volumes.Catalog) error {
		cp, err := c.Find(r.Name, r.Node)
		if err != nil {
			return err
		}
		if err := c.CheckNotSwitching(cp); err != nil {
			return err
		}
		out = volume.Outcome{Node: cp.Hostname, NodeID: cp.Node}
		node = c.Holder(cp)
		if node != nil {
			return nil // The record goes when the node reports that it has deleted the data.
		}
		return c.Forget(cp, r.Force)
	})
	if err == nil && node != nil {
		err = s.call(node, func(c volumepb.NodeVolumesClient) error {
			_, err := c.Remove(ctx, &volumepb.RemoveRequest{Name: r.Name})
			return err
		})
	}
	if err == nil {
		s.env.Log.Info("volume removed", "volume", r.Name, "node", out.Node, "author", api.AuthorFrom(ctx).String())
	}
	return out, err
}
