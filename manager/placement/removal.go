package placement

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/endpoint"
	"skein/manager/api/load"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/scheduler"
)

// removal finds out what can run without one node. It asks only what a node is, and not how much room it has: the answer can refuse a
// command, and room is an estimate.
type removal struct {
	view      store.ReadTx
	catalog   *volumes.Catalog
	homes     groupHomes
	nodes     []scheduler.Node
	leavingID string
}

// PlanRemoval returns the services and standby copies that depend on a node, or on the roles of the others. It assumes that the node's
// data moves to a suitable node.
func PlanRemoval(view store.ReadTx, leavingID string) (plan endpoint.Removal) {
	catalog := volumes.Open(view, Fits)
	r := &removal{view: view, catalog: catalog, homes: groupHomes{view: view, catalog: catalog}, leavingID: leavingID}
	for _, n := range view.Nodes() {
		r.nodes = append(r.nodes, NodeOf(n))
	}

	for _, svc := range view.Services() {
		// A service with a record that does not decode gets no node now either.
		_ = store.Try(func() {
			if service, atRisk := r.serviceAtRisk(svc); atRisk {
				plan.Services = append(plan.Services, service)
			}
		})
	}

	for _, cp := range catalog.Readable() {
		if cp.Standby != "" && cp.State.Usable() {
			plan.Standbys = append(plan.Standbys, r.standbyAtRisk(cp))
		}
	}
	return plan
}

func (r *removal) serviceAtRisk(svc *store.Service) (_ endpoint.ServiceAtRisk, atRisk bool) {
	req, err := requirementsToStart(svc.Spec)
	if err == nil {
		req, err = withGroupConstraints(req, svc)
	}
	if err != nil {
		return endpoint.ServiceAtRisk{}, false
	}

	reach := r.reachOf(svc)
	suits := func(n *scheduler.Node) bool {
		return reach.includes(n) && req.MatchesAll(n)
	}
	hasNodeNow := slices.ContainsFunc(r.nodes, func(n scheduler.Node) bool { return suits(&n) })

	service := endpoint.ServiceAtRisk{
		Name:          svc.Name,
		Nodes:         r.suitableNodes(suits),
		Volume:        reach.volume,
		OnLeavingNode: len(reach.present) == 1 && reach.present[r.leavingID],
	}
	for _, constraint := range req.Constraints {
		if text := constraint.String(); !slices.Contains(service.Constraints, text) {
			service.Constraints = append(service.Constraints, text)
		}
	}

	isSafe := slices.ContainsFunc(service.Nodes.AsManager, func(id string) bool { return slices.Contains(service.Nodes.AsWorker, id) })
	return service, hasNodeNow && !isSafe
}

// dataReach is where the data of a service lets its tasks run.
type dataReach struct {
	// present has the nodes with its tasks or its data. They count also while they are paused or reboot.
	present map[string]bool
	// volume ties a task to a node that stays.
	volume string
	// free has, for the tasks that no such node holds, what their cluster volumes ask of a node. Its key is binding.avoids.
	free map[string]*scheduler.Requirements
}

func (d dataReach) includes(n *scheduler.Node) bool {
	if d.present[n.ID] {
		return true
	}
	for _, req := range d.free {
		if n.State == scheduler.Ready && req.MatchesAll(n) {
			return true
		}
	}
	return false
}

// reachOf asks where the next task of each slot would have to go, so it needs no task that runs.
func (r *removal) reachOf(svc *store.Service) dataReach {
	reach := dataReach{present: map[string]bool{}, free: map[string]*scheduler.Requirements{}}
	r.view.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		isMeantToRun := t.Live() && t.Desired() <= api.TaskRunning
		if isMeantToRun && t.NodeID() != "" && !svc.Job() {
			reach.present[t.NodeID()] = true
		}
		return true
	})

	for _, slot := range r.slotsToRun(svc) {
		bound := bindingOf(r.view, r.catalog, &store.Task{ServiceID: svc.Id, Revision: svc.Revision, Slot: slot})
		if bound.shares.Exists() {
			home := r.homes.of(bound.shares)
			bound.node = home.node
			bound.volume = home.volume
		}
		if bound.node != "" {
			reach.present[bound.node] = true
		}

		switch {
		case bound.wait != "" && !bound.csi:
			// Its local data lets it start nowhere.
		case bound.node == "", bound.node == r.leavingID, r.onlyPrefers(bound):
			reach.free[bound.avoids] = bound.narrow(&scheduler.Requirements{})
		default:
			reach.volume = bound.volume
		}
	}
	return reach
}

// onlyPrefers reports whether a task would leave the node of its binding once that does not suit it, as it leaves a cache.
func (r *removal) onlyPrefers(bound binding) bool {
	if bound.volume == "" {
		return true // Only the tasks of its group are there.
	}
	cp := r.catalog.On(bound.volume, bound.node)
	return cp != nil && !r.catalog.IsBound(cp)
}

// slotsToRun returns the slots that have a task now, at the next run of a cron job, or when a stopped app starts.
func (r *removal) slotsToRun(svc *store.Service) (slots []uint64) {
	mode := svc.Spec.Mode
	switch {
	case svc.Job() && !cronjob.Is(svc.Spec):
		return nil
	case mode.Global != nil, mode.GlobalJob != nil:
		return []uint64{0}
	case cronjob.Is(svc.Spec):
		return []uint64{1}
	}

	// Scaling down can leave gaps between the slots.
	r.view.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.Desired() <= api.TaskRunning {
			slots = append(slots, t.Slot())
		}
		return true
	})
	if len(slots) > 0 {
		return slices.Compact(slots)
	}

	replicas := uint64(1)
	if mode.Replicated != nil && mode.Replicated.Replicas != nil && !load.Autoscaled(svc.Spec) {
		replicas = *mode.Replicated.Replicas
	}
	for slot := range replicas {
		slots = append(slots, slot+1)
	}
	return slots
}

func (r *removal) standbyAtRisk(cp *volumes.Copy) endpoint.StandbyAtRisk {
	var usersFit []func(*scheduler.Node) bool
	for _, svc := range r.catalog.Users(cp) {
		usersFit = append(usersFit, FitsFunc(svc.Spec))
	}

	suits := func(n *scheduler.Node) bool {
		for _, fits := range usersFit {
			if !fits(n) {
				return false
			}
		}
		return n.State == scheduler.Ready || n.ID == cp.Node || n.ID == cp.Standby
	}
	return endpoint.StandbyAtRisk{Volume: cp.Name, Nodes: r.suitableNodes(suits), OnLeavingNode: cp.Standby == r.leavingID}
}

// suitableNodes tries each node that stays in both roles.
func (r *removal) suitableNodes(suits func(*scheduler.Node) bool) (suitable endpoint.SuitableNodes) {
	for _, n := range r.nodes {
		if n.ID == r.leavingID {
			continue
		}

		n.Role = api.RoleManager
		if suits(&n) {
			suitable.AsManager = append(suitable.AsManager, n.ID)
		}
		n.Role = api.RoleWorker
		if suits(&n) {
			suitable.AsWorker = append(suitable.AsWorker, n.ID)
		}
	}
	return suitable
}
