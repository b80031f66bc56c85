package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"skein/manager/api"
	"skein/manager/store"
)

// volumeGroup names services that run on one node, see store.LabelVolumeGroup.
type volumeGroup struct{ stack, name string }

// volumeGroupOf returns the group whose node a task must get. It has no name if there is none, or if all volumes of the slot have their home.
func volumeGroupOf(view store.ReadTx, t *store.Task) volumeGroup {
	svc := view.Service(t.ServiceID)
	if svc == nil || t.NodeID != "" || svc.Spec.Labels[store.LabelVolumeGroup] == "" {
		return volumeGroup{}
	}
	volumes := store.HomeVolumes(svc, t.Revision)
	if len(volumes) > 0 && !slices.ContainsFunc(volumes, func(v string) bool { return view.VolumeHome(svc.Id, t.Slot, v) == "" }) {
		return volumeGroup{}
	}
	return volumeGroup{svc.Spec.Labels[api.StackLabel], svc.Spec.Labels[store.LabelVolumeGroup]}
}

// groupHome is where a volume group runs.
type groupHome struct {
	node   string // empty: nowhere yet
	volume string // one that has its home there
	err    error  // the volumes are on several nodes
}

// groupHomes finds the nodes of volume groups during one pass. Nothing is stored for a group: its node follows from homes and tasks.
type groupHomes struct {
	view   store.ReadTx
	stacks map[string][]*store.Service
	known  map[volumeGroup]groupHome // with the choices of this pass, which the view does not show
}

func (h *groupHomes) of(g volumeGroup) groupHome {
	if h.known == nil {
		h.stacks, h.known = map[string][]*store.Service{}, map[volumeGroup]groupHome{}
		for _, svc := range h.view.Services() {
			stack := svc.Spec.Labels[api.StackLabel]
			h.stacks[stack] = append(h.stacks[stack], svc)
		}
	}
	home, ok := h.known[g]
	if !ok {
		stack := h.stacks[g.stack]
		members := slices.DeleteFunc(slices.Clone(stack), func(s *store.Service) bool { return s.Spec.Labels[store.LabelVolumeGroup] != g.name })
		if home = h.byVolumes(members, stack); home == (groupHome{}) {
			home.node = h.byTasks(members)
		}
		h.known[g] = home
	}
	return home
}

// byVolumes looks for the members' volumes in their whole stack: a deploy may write the label of their first user last.
func (h *groupHomes) byVolumes(members, stack []*store.Service) (home groupHome) {
	wanted, places := map[string]bool{}, map[string]string{}
	for _, svc := range members {
		for _, v := range store.LocalVolumes(svc.Spec) {
			wanted[v] = true
		}
	}
	for _, svc := range stack {
		h.view.EachVolumeHome(svc.Id, func(volume, node string) {
			if wanted[volume] {
				home.node, home.volume, places[node] = node, volume, volume+" on "+h.view.Node(node).GetHostname()
			}
		})
	}
	if len(places) > 1 {
		some := slices.Sorted(maps.Values(places))
		return groupHome{err: fmt.Errorf("its volume group has %s and %s: bring them to one node with \"skein volume mv\"", some[0], some[1])}
	}
	return home
}

// byTasks returns the node of the members' newest task. A job gives its volumes no home, and may fill them before any other member exists.
func (h *groupHomes) byTasks(members []*store.Service) (node string) {
	var newest int64
	for _, svc := range members {
		h.view.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
			if t.Created() >= newest && t.State() != api.TaskRejected && h.view.Node(t.NodeID()) != nil {
				node, newest = t.NodeID(), t.Created()
			}
			return true
		})
	}
	return node
}

// pin keeps pending tasks to the node of their volume group, if that has one.
func (h *groupHomes) pin(g *group) {
	if g.shares.name != "" {
		home := h.of(g.shares)
		g.Node, g.home, g.need, g.err = home.node, home.volume, g.need+home.node, cmp.Or(g.err, home.err)
	}
}

// placeTogether is place for tasks that may be the first of their volume group: one chooses the node for all.
func (p *Placement) placeTogether(h *groupHomes, g *group) []string {
	if g.shares.name == "" || g.Node != "" {
		return p.place(h.view, g)
	}
	first := *g
	first.tasks, first.Count = g.tasks[:1], 1
	nodes := p.place(h.view, &first)
	if len(nodes) == 0 {
		return nil
	}
	h.known[g.shares] = groupHome{node: nodes[0]}
	h.pin(g)
	rest := g.Group
	rest.Count--
	return append(nodes, p.sched.Place(&rest)...)
}
