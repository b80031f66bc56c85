package placement

import (
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/runtime/reason"
	"skein/scheduler"
)

// This file keeps the members of a set on different nodes, and lets services that look like members prefer that. It only narrows the choice
// for a task that has one: data comes first, and no running task is moved.

// separation finds the nodes that tasks have to avoid, during one pass.
type separation struct {
	p       *Placement
	view    store.ReadTx
	now     time.Time
	stacks  map[string][]*store.Service // nil until it is needed
	decided map[slotID]string           // the nodes of this pass, which the view does not show
	data    dataByNode                  // nil until it is needed
	room    Room                        // nil if every node has room

	arrivals arrivals // of this pass, or of the whole forecast
}

func (p *Placement) newSeparation(view store.ReadTx, groups []*group, now time.Time) *separation {
	s := &separation{p: p, view: view, now: now, decided: map[slotID]string{}, room: p.scarceRoom(), arrivals: p.arrivals}
	if s.arrivals == nil {
		s.arrivals = arrivals{}
	}

	p.forPeers = p.forPeers && !p.changed
	for _, g := range groups {
		// A task that can only go to its data has its node before any other chooses.
		if g.Node != "" {
			s.note(g, []string{g.Node})
		}
	}
	return s
}

// concernsMembers reports whether a change may have freed the node of a member.
func concernsMembers(view store.ReadTx, k store.Key) bool {
	return k.Kind == store.KindService || k.Kind == store.KindTask && memberstate.IsMember(view.Service(k.ServiceID))
}

// note records the nodes of a group's first tasks, if other tasks may have to avoid or prefer them.
func (s *separation) note(g *group, nodes []string) {
	svc := s.view.Service(g.Service)
	if svc == nil {
		return
	}
	ownsData := hasData(svc.Spec)
	if !ownsData && !memberstate.IsMember(svc) {
		return
	}

	for i, node := range nodes {
		s.decided[slotID{g.Service, g.tasks[i].Slot}] = node
		if ownsData && s.data != nil {
			s.data.add(node, svc.Spec)
		}
	}
}

// narrow keeps a group off the nodes of its peers and those that lack room, a single replica with its system paths, and new data near that of its stack.
func (s *separation) narrow(g *group) {
	svc := s.view.Service(g.Service)
	if svc == nil || g.Node != "" || g.err != nil {
		return
	}
	g.err = store.Try(func() {
		isMember := memberstate.IsMember(svc)
		if isMember {
			s.separateMember(g, svc)
		}
		if s.preferLastNode(g, svc) {
			return
		}

		if !isMember && g.Strategy == scheduler.Spread && s.createsData(g, svc) {
			s.narrowForNewData(g, svc)
		} else {
			s.preferRoom(g, svc)
		}
	})
}

// narrowForNewData prefers the nodes without a service that looks like a peer, then those with room, and among those the one with the stack's other data.
func (s *separation) narrowForNewData(g *group, svc *store.Service) {
	owners := s.ownersIn(svc)
	own := ownerOf(svc.Spec)
	isPeer := func(other *store.Service) bool {
		return ownerOf(other.Spec) != own && anyLookAlike(owners[own], owners[ownerOf(other.Spec)])
	}

	s.preferFewestPeers(g, s.countPeers(svc, g.tasks[0].Slot, isPeer))
	s.preferRoom(g, svc)

	// Services that mount the same name outside a volume group have a copy each. On one node they would write to the same files.
	if !isSourceMountedByOthers(owners, own) {
		s.preferStackData(g, own.stack, owners[own])
	}
}

func (s *separation) separateMember(g *group, svc *store.Service) {
	t := g.tasks[0]
	peers := s.otherMembers(svc, t.Slot)
	own := memberstate.NodeOf(s.view.TasksBySlot(svc.Id, t.Slot, ""))
	hadNode := t.Restarts.GetAttempts() > 0 || t.Restarts.GetPredecessor() == api.Predecessor_SERVING
	if own == "" && hadNode {
		// The cluster keeps no ended tasks, so any of these nodes may have been its own.
		s.preferFewestPeers(g, peers)
		return
	}
	if fewest, fits := s.fewestPeers(g, peers); !fits || fewest > 0 {
		// It may have shared its node since before the set was declared. To stay there is better than not to run.
		delete(peers, own)
	}
	g.avoid(peers, 0)
	g.memberOf = memberstate.SetOf(svc).Name
	s.p.forPeers = true
}

// preferFewestPeers narrows a group only to nodes that are known to take it.
func (s *separation) preferFewestPeers(g *group, peers map[string]int) {
	if len(peers) == 0 {
		return
	}
	if fewest, fits := s.fewestPeers(g, peers); fits {
		g.avoid(peers, fewest)
	}
}

// fewestPeers returns the lowest count among the fit nodes that have room for a task of the group.
func (s *separation) fewestPeers(g *group, peers map[string]int) (fewest int, fits bool) {
	for _, n := range s.view.Nodes() {
		better := !fits || peers[n.Id] < fewest
		if better && !n.Conditions().Unfit() && s.p.sched.Fits(&g.Group, s.p.sched.Number(n.Id)) {
			fewest = peers[n.Id]
			fits = true
		}
	}
	return fewest, fits
}

// otherMembers counts by node the other members of a slot's set, if it is in one.
func (s *separation) otherMembers(svc *store.Service, slot uint64) map[string]int {
	key := memberstate.SetOf(svc)
	if key.Name == "" {
		return nil
	}
	return s.countPeers(svc, slot, func(other *store.Service) bool { return memberstate.SetOf(other) == key })
}

// countPeers counts by node the other slots of the stack's services for which isPeer holds.
func (s *separation) countPeers(svc *store.Service, slot uint64, isPeer func(*store.Service) bool) map[string]int {
	peers := map[string]int{}
	for _, other := range s.stackOf(svc) {
		if !isPeer(other) {
			continue
		}
		for _, tasks := range memberstate.Slots(s.view, other.Id) {
			if other.Id == svc.Id && tasks[0].Slot == slot {
				continue
			}
			for node := range s.nodesOf(other, tasks) {
				peers[node]++
			}
		}
	}
	return peers
}

// nodesOf returns the nodes that a slot occupies. One without a node keeps its claim to the last, or the first node to return from a
// power cut would be given to another member, and then to its own as well.
func (s *separation) nodesOf(svc *store.Service, tasks []*store.Task) map[string]bool {
	nodes := map[string]bool{}
	if node := s.decided[slotID{svc.Id, tasks[0].Slot}]; node != "" {
		nodes[node] = true
	}
	for _, t := range tasks {
		if t.Live() && t.Desired <= api.TaskRunning {
			nodes[t.NodeID] = true
		}
	}
	if last := s.view.Node(memberstate.NodeOf(tasks)); len(nodes) == 0 && last != nil && Fits(svc.Spec, last) {
		nodes[last.Id] = true
	}
	return nodes
}

func (s *separation) stackOf(svc *store.Service) []*store.Service {
	if s.stacks == nil {
		s.stacks = servicesByStack(s.view)
	}
	return s.stacks[svc.Spec.Labels[api.StackLabel]]
}

// avoid keeps the group off the nodes that have more than so many peers.
func (g *group) avoid(peers map[string]int, most int) {
	for node, count := range peers {
		if count > most {
			g.avoided = append(g.avoided, node)
		}
	}
	slices.Sort(g.avoided)
	nodes := strings.Join(g.avoided, " ")
	g.Req = binding{avoids: nodes}.narrow(g.Req)
	g.need += "\x00" + g.Service + nodes
}

// explain says why a group found no node. It names the member set in place of the constraints that avoid has added.
func (g *group) explain(list []scheduler.Refusal) explanation {
	others := slices.DeleteFunc(slices.Clone(list), func(r scheduler.Refusal) bool {
		return r.Rule == scheduler.Violates && slices.ContainsFunc(g.avoided, func(id string) bool { return avoiding(id).String() == r.Name })
	})
	why := g.bound.explain(&g.Group, others)
	if len(others) == len(list) || g.memberOf == "" {
		return why
	}
	if len(others) == 0 {
		why.text = "no suitable node (each node has a member of set " + g.memberOf + " already)"
	} else {
		why.text = strings.TrimSuffix(why.text, ")") + "; each other node has a member of set " + g.memberOf + " already)"
	}
	if reason.Decode(why.code).Code == reason.NoNode {
		why.code = reason.MembersApart.About(g.memberOf).Encode()
	}
	return why
}
