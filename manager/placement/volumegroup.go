package placement

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/reason"
	"skein/scheduler"
)

// volumeGroup names services that run on one node, see volumes.Group.
type volumeGroup struct {
	stack string
	volumes.Group
}

// volumeGroupOf returns the group whose node a task must get. It is the zero value if there is none, or if all volumes of the slot have their home.
func volumeGroupOf(view store.ReadTx, catalog *volumes.Catalog, t *store.Task) volumeGroup {
	svc := view.Service(t.ServiceID)
	if svc == nil || t.NodeID != "" {
		return volumeGroup{}
	}
	group := catalog.GroupOf(svc)
	if !group.Exists() {
		return volumeGroup{}
	}
	own := store.HomeVolumes(svc, t.Revision)
	if len(own) > 0 && !slices.ContainsFunc(own, func(v string) bool { return view.VolumeHome(svc.Id, t.Slot, v) == "" }) {
		return volumeGroup{}
	}
	return volumeGroup{svc.Spec.Labels[api.StackLabel], group}
}

// groupHome is where a volume group runs.
type groupHome struct {
	node   string // empty: nowhere yet
	volume string // one that has its home there
	err    error  // the volumes are on several nodes
}

// groupHomes finds the nodes of volume groups during one pass. Nothing is stored for a group: its node follows from homes and tasks.
type groupHomes struct {
	view    store.ReadTx
	catalog *volumes.Catalog
	stacks  map[string][]*store.Service
	known   map[volumeGroup]groupHome // with the choices of this pass, which the view does not show
}

func (h *groupHomes) of(g volumeGroup) groupHome {
	if h.known == nil {
		h.stacks = servicesByStack(h.view)
		h.known = map[volumeGroup]groupHome{}
	}
	home, ok := h.known[g]
	if !ok {
		stack := h.stacks[g.stack]
		members := slices.DeleteFunc(slices.Clone(stack), func(s *store.Service) bool { return !g.Has(s) })
		if home = h.byVolumes(members, stack, store.LocalVolumes); home == (groupHome{}) {
			home = h.byVolumes(members, nil, h.dataBinds)
		}
		if home == (groupHome{}) {
			home = h.byVolumes(members, nil, h.holdingAnonymous)
		}
		if home == (groupHome{}) {
			home.node = h.byTasks(members)
		}
		h.known[g] = home
	}
	return home
}

func servicesByStack(view store.ReadTx) map[string][]*store.Service {
	stacks := map[string][]*store.Service{}
	for _, svc := range view.Services() {
		stack := svc.Spec.Labels[api.StackLabel]
		stacks[stack] = append(stacks[stack], svc)
	}
	return stacks
}

// byVolumes looks for the members' volumes, and for the homes of those that have no record yet in their whole stack: a deploy may write the
// label of their first user last. Services that keep copies of their own by store.LabelVolumeHome do not count.
func (h *groupHomes) byVolumes(members, stack []*store.Service, volumesOf func(*swarm.ServiceSpec) []string) (home groupHome) {
	type place struct{ volume, host string }
	wanted, places := map[string]bool{}, map[string]place{}
	for _, svc := range members {
		for _, v := range volumesOf(svc.Spec) {
			wanted[v] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		for _, cp := range slices.DeleteFunc(h.catalog.Shared(name), h.catalog.IsUnwritten) {
			if h.view.Node(cp.Node) == nil {
				return groupHome{err: errors.New(h.catalog.Why(cp))}
			}
			home.node, home.volume, places[cp.Node] = cp.Node, name, place{name, cp.Hostname}
			wanted[name] = false // homes follow records
		}
	}
	for _, svc := range stack {
		if volumes.KeepsOwnCopies(svc.Spec) {
			continue
		}
		h.view.EachVolumeHome(svc.Id, func(_ uint64, volume, node string) {
			if wanted[volume] {
				home.node, home.volume, places[node] = node, volume, place{volume, h.view.Node(node).GetHostname()}
			}
		})
	}
	if len(places) > 1 {
		some := slices.SortedFunc(maps.Values(places), func(a, b place) int { return cmp.Or(cmp.Compare(a.volume, b.volume), cmp.Compare(a.host, b.host)) })
		a, b := some[0], some[1]
		err := fmt.Errorf(`its volume group has %s on %s and %s on %s: bring them to one node with "skein volume mv"`, a.volume, a.host, b.volume, b.host)
		return groupHome{err: reason.Reason{Code: reason.VolumesApart, Volume: a.volume, Node: a.host, Other: b.host}.Mark(err)}
	}
	return home
}

func (h *groupHomes) holdingAnonymous(spec *swarm.ServiceSpec) []string {
	return h.catalog.HoldingAnonymous(h.view.ServiceByName(spec.Name))
}

// isVacated reports whether the tasks of a node are replaced on other nodes.
func isVacated(n *store.Node) bool {
	return n.GetStatus().GetState() == string(swarm.NodeStateDown) || n.Availability == string(swarm.NodeAvailabilityDrain)
}

// dataBinds are the paths of the node that a service writes data to.
func (h *groupHomes) dataBinds(spec *swarm.ServiceSpec) (paths []string) {
	for _, n := range volumes.NeedsIn(h.view, h.view.ServiceByName(spec.Name), spec, 1) {
		if n.Kind == volume.Bind {
			paths = append(paths, n.Name)
		}
	}
	return paths
}

// byTasks returns the node of the members' newest task. A job gives its volumes no home, and may fill them before any other member exists.
// Tasks that have ended count only where the constraints still allow: that is how a group of jobs moves.
func (h *groupHomes) byTasks(members []*store.Service) (node string) {
	var newest int64
	mayLeave := len(members) > 0 && h.catalog.GroupMayLeave(members[0])
	for _, svc := range members {
		req, err := requirementsToStart(svc.Spec)
		if err == nil {
			req, err = withGroupConstraints(req, svc)
		}
		allowed := map[string]bool{}
		h.view.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
			n := h.view.Node(t.NodeID())
			if n == nil || t.Created() < newest || t.State() == api.TaskRejected {
				return true
			}
			if mayLeave && isVacated(n) {
				return true
			}
			if _, known := allowed[n.Id]; !known {
				allowed[n.Id] = err != nil || req.MatchesAll(new(NodeOf(n)))
			}
			if allowed[n.Id] || t.Live() && t.Desired() <= api.TaskRunning {
				node, newest = n.Id, t.Created()
			}
			return true
		})
	}
	return node
}

// withGroupConstraints returns req with those of store.LabelGroupConstraints.
func withGroupConstraints(req *scheduler.Requirements, svc *store.Service) (*scheduler.Requirements, error) {
	text := svc.Spec.Labels[store.LabelGroupConstraints]
	if text == "" {
		return req, nil
	}
	more, err := scheduler.ParseConstraints(strings.Split(text, "\n"))
	all := *req
	all.Constraints = append(more, req.Constraints...)
	return &all, err
}

// pin keeps pending tasks to the node of their volume group, or to those that it may choose.
func (h *groupHomes) pin(g *group) {
	if !g.shares.Exists() {
		return
	}
	var home groupHome
	if err := store.Try(func() { home = h.of(g.shares) }); err != nil {
		home.err = err
	}
	g.Node, g.home, g.need, g.err = home.node, home.volume, g.need+home.node, cmp.Or(g.err, home.err)
	if svc := h.view.Service(g.Service); g.Node == "" && g.err == nil {
		g.Req, g.err = withGroupConstraints(g.Req, svc)
		g.need += svc.Spec.Labels[store.LabelGroupConstraints]
	}
}

// missing is for how many tasks room is to be made. Until a volume group has its node, room on a second one is of no use.
func (g *group) missing(placed int) int {
	if g.shares.Exists() && g.Node == "" {
		return 1
	}
	return g.Count - placed
}

// placeTogether is place for tasks that may be the first of their volume group: one chooses the node for all.
func (p *Placement) placeTogether(h *groupHomes, g *group) []string {
	if !g.shares.Exists() || g.Node != "" {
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
