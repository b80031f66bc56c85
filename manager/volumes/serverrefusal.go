package volumes

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/runtime/errkind"
)

// This file refuses a change that would start a second database server. It predicts, and the claim decides: see awaitOtherServer.

const (
	howToReplicate = "To replicate a database, give each replica its own volume and make them a member set: see docs/guides/replicated-databases.md"

	// maxPredictedSlots bounds the replicas of a service that are compared with those of other services.
	maxPredictedSlots = 16
)

// CheckServers refuses a change that gives a database or a broker a second replica by accident, or makes a server wait for the directory of another.
// What was so before the change passes. next has the new specs by name, with nil for a service that is removed. To name a service of a
// stopped stack is to start it.
func CheckServers(tx store.ReadTx, fits Fits, next map[string]*swarm.ServiceSpec) error {
	change := serverChange{before: Open(tx, fits), after: Open(tx, fits)}
	change.after.assumed = next

	for _, name := range slices.Sorted(maps.Keys(next)) {
		if next[name] == nil {
			continue
		}
		s, isServer := change.after.replicatedServerIn(next[name])
		if !isServer {
			continue
		}

		if err := change.checkReplicas(next[name], s); err != nil {
			return err
		}
		if err := change.checkOtherServices(next[name], s); err != nil {
			return err
		}
	}
	return nil
}

// replicatedServerIn is serverIn, and also finds the servers that have no directory to fight over, but whose replicas would split their clients.
func (c *Catalog) replicatedServerIn(spec *swarm.ServiceSpec) (_ volume.Server, found bool) {
	if s, found := c.serverIn(spec); found {
		return s, true
	}
	return volume.BrokerOf(containerOf(spec))
}

// serverChange is the cluster before and after a change.
type serverChange struct{ before, after *Catalog }

// specBefore returns nil for a new service.
func (ch serverChange) specBefore(name string) *swarm.ServiceSpec {
	if svc := ch.before.tx.ServiceByName(name); svc != nil {
		return svc.Spec
	}
	return nil
}

// checkReplicas compares the replicas of one service.
func (ch serverChange) checkReplicas(spec *swarm.ServiceSpec, s volume.Server) error {
	var hadSeveral bool
	var waitedBefore int
	old := ch.specBefore(spec.Name)
	if was, isServer := ch.before.replicatedServerIn(old); isServer {
		beginsToKeepData := was.IsCache && !s.IsCache
		hadSeveral = hasSeveralByAccident(old, was) && !beginsToKeepData
		waitedBefore = ch.before.countWaitingReplicas(old, was)
	}

	gainsSecond := hasSeveralByAccident(spec, s) && !hadSeveral
	switch {
	case gainsSecond && s.IsCache:
		return errkind.Precondition("service %s would run a second %s with keys of its own, and each client would reach either one. "+
			"Keep one replica, or add a service whose replicas follow it by --replicaof", spec.Name, s.Product)
	case gainsSecond && s.Directory == "":
		return errkind.Precondition("service %s would run a second %s with data of its own, and each client would reach either one. %s",
			spec.Name, s.Product, howToReplicate)
	case gainsSecond, ch.after.countWaitingReplicas(spec, s) > waitedBefore:
		files := ch.after.describeFiles(ch.after.serverAt(spec, s, &store.Task{Slot: 1}))
		return errkind.Precondition("service %s would start a second %s on %s. Two servers on the same files lose data, and on two nodes they split it. %s",
			spec.Name, s.Product, files, howToReplicate)
	}
	return nil
}

// hasSeveralByAccident reports whether a database may get several replicas although nothing in its spec prepares for that.
func hasSeveralByAccident(spec *swarm.ServiceSpec, s volume.Server) bool {
	isFollower := s.FollowsPrimary && s.Directory == ""
	if isFollower || store.IsJob(spec) || isGlobal(spec) || mostReplicas(spec) <= 1 {
		return false
	}

	hasVolumeEach := s.Storage.Kind == volume.StorageCluster && strings.HasPrefix(s.Storage.Name, volume.GroupPrefix)
	return !hasVolumeEach && !tellsReplicasApart(containerOf(spec)) && spec.Labels[memberset.Label] == "" && !SpreadsReplicas(spec)
}

// tellsReplicasApart reports whether a template gives each replica its own volume, host name or settings.
func tellsReplicasApart(container *swarm.ContainerSpec) bool {
	texts := append([]string{container.Hostname}, container.Env...)
	for _, m := range container.Mounts {
		texts = append(texts, m.Source)
	}

	return slices.ContainsFunc(texts, func(text string) bool {
		return strings.Contains(text, "{{") && (strings.Contains(text, ".Task.") || isPerNode(text))
	})
}

// countWaitingReplicas returns how many replicas of a service find no directory of their own, wherever they are placed.
func (c *Catalog) countWaitingReplicas(spec *swarm.ServiceSpec, s volume.Server) int {
	if s.Directory == "" || store.IsJob(spec) || isGlobal(spec) || strings.Contains(s.Directory, ".Task.") {
		return 0
	}

	directories := len(c.nodesFor(spec))
	switch {
	case s.Storage.Kind == volume.StorageNetwork && !isPerNode(s.Directory):
		directories = 1
	case hasOneReplicaPerNode(spec), directories == 0:
		return 0 // A further replica waits for a node instead.
	case c.grouped(c.serviceWith(spec)):
		directories = 1
	}
	return max(0, mostReplicas(spec)-directories)
}

func hasOneReplicaPerNode(spec *swarm.ServiceSpec) bool {
	placement := spec.TaskTemplate.Placement
	hasHostPort := SpreadsReplicas(&swarm.ServiceSpec{EndpointSpec: spec.EndpointSpec})
	return spec.Labels[memberset.Label] != "" || placement != nil && placement.MaxReplicas == 1 || hasHostPort
}

// checkOtherServices compares a service with all others.
func (ch serverChange) checkOtherServices(spec *swarm.ServiceSpec, s volume.Server) error {
	if s.Directory == "" {
		return nil
	}

	own := ch.after.predictServers(spec)
	for _, other := range ch.after.specs() {
		if other.Name == spec.Name || !ch.runsAfter(other) || areMembersOfOneSet(spec, other) {
			continue
		}

		// A job ends, so nothing waits long for it. And it may have ended before a new server begins, as a hook does.
		isNew := ch.specBefore(other.Name) == nil
		if store.IsJob(other) || store.IsJob(spec) && isNew {
			continue
		}

		second, found := firstRival(own, ch.after.predictServers(other))
		if found && !ch.wereRivals(spec.Name, other.Name) {
			return ch.refuseSecond(second, other.Name)
		}
	}
	return nil
}

func (ch serverChange) runsAfter(spec *swarm.ServiceSpec) bool {
	_, isChanged := ch.after.assumed[spec.Name]
	return isChanged || !ch.wasStopped(spec.Name)
}

func (ch serverChange) wasStopped(name string) bool {
	svc := ch.before.tx.ServiceByName(name)
	return svc != nil && stopstate.IsStopped(ch.before.tx, svc)
}

// wereRivals reports whether two services shared a directory before the change. Two that are stopped together did: a stopped stack takes
// no other change, so a refusal of its start would leave no way out.
func (ch serverChange) wereRivals(a, b string) bool {
	if ch.wasStopped(a) != ch.wasStopped(b) {
		return false
	}
	_, found := firstRival(ch.before.predictServers(ch.specBefore(a)), ch.before.predictServers(ch.specBefore(b)))
	return found
}

// areMembersOfOneSet reports whether placement keeps two services on different nodes.
func areMembersOfOneSet(a, b *swarm.ServiceSpec) bool {
	set := a.Labels[memberset.Label]
	return set != "" && set == b.Labels[memberset.Label] && a.Labels[api.StackLabel] == b.Labels[api.StackLabel]
}

// refuseSecond names the newcomer as the second server, whichever of the two was looked at first.
func (ch serverChange) refuseSecond(second server, first string) error {
	newcomer := second.service
	ranAlready := func(name string) bool {
		return !ch.wasStopped(name) && slices.ContainsFunc(ch.before.predictServers(ch.specBefore(name)), func(s server) bool { return s.database == second.database })
	}
	if ranAlready(newcomer) && !ranAlready(first) {
		newcomer, first = first, newcomer
	}

	fix := "Give one of them a volume with another name"
	if !second.Storage.IsLocalVolume() {
		fix = "Give one of them another folder"
	}
	if ranAlready(first) {
		fix += `, or hand the data over: first run "skein service scale ` + first + `=0"`
	}
	return errkind.Precondition("service %s would start a second %s on %s, where %s runs one, and two servers on the same files lose data. %s. %s",
		newcomer, second.Product, ch.after.describeFiles(second), first, fix, howToReplicate)
}

// firstRival returns one of own that is a rival of one of others.
func firstRival(own, others []server) (_ server, found bool) {
	byDatabase := map[database]server{}
	for _, s := range others {
		byDatabase[s.database] = s
	}

	for _, s := range own {
		if other, isShared := byDatabase[s.database]; isShared && areRivals(s, other) {
			return s, true
		}
	}
	return server{}, false
}

// predictServers returns a server for each replica of a spec, which may be nil, on each node where it is or may be placed.
func (c *Catalog) predictServers(spec *swarm.ServiceSpec) (servers []server) {
	if len(containerOf(spec).Mounts) == 0 {
		return nil
	}
	s, isServer := c.serverIn(spec)
	if !isServer || s.Directory == "" {
		return nil
	}

	svc := c.serviceWith(spec)
	add := func(slot uint64, nodes []string) {
		for _, node := range nodes {
			predicted := c.serverAt(spec, s, &store.Task{ID: spec.Name, ServiceID: svc.Id, Slot: slot, NodeID: node})
			if s.Storage.Kind == volume.StorageNetwork {
				predicted.database.nodeID = "" // All nodes see these files.
			}
			servers = append(servers, predicted)
		}
	}

	allowed := c.nodesFor(spec)
	if isGlobal(spec) {
		add(0, allowed)
		return servers
	}
	for _, slot := range c.predictSlots(svc) {
		add(slot, c.predictNodes(svc, s, slot, allowed))
	}
	return servers
}

// predictSlots returns the slots that a service has, and then the lowest free ones. A scale-down may have left only slot 2.
func (c *Catalog) predictSlots(svc *store.Service) []uint64 {
	wanted := min(mostReplicas(svc.Spec), maxPredictedSlots)
	slots := slices.Sorted(maps.Keys(c.slotsOf(svc).exist))
	for free := uint64(1); len(slots) < wanted; free++ {
		if !slices.Contains(slots, free) {
			slots = append(slots, free)
		}
	}
	return slots[:wanted]
}

// serviceWith returns a service as it would be with a spec.
func (c *Catalog) serviceWith(spec *swarm.ServiceSpec) *store.Service {
	record := &api.ServiceRecord{Id: spec.Name, Name: spec.Name}
	if svc := c.tx.ServiceByName(spec.Name); svc != nil {
		record = svc.ServiceRecord
	}
	return &store.Service{ServiceRecord: record, Spec: spec, Revs: map[uint64]*swarm.ServiceSpec{record.Revision: spec}}
}

// predictNodes narrows the allowed nodes to the one that has a slot's data, or else to the one where it serves that directory.
func (c *Catalog) predictNodes(svc *store.Service, s volume.Server, slot uint64, allowed []string) []string {
	var node string
	if !roams(svc) {
		next := &store.Task{ServiceID: svc.Id, Slot: slot, Revision: svc.Revision}
		node = c.place(svc, next, c.needsOf(svc, svc.Spec, slot)).Node
	}
	for _, t := range c.tx.TasksBySlot(svc.Id, slot, "") {
		if t.Desired > api.TaskRunning {
			continue
		}
		if current, _ := c.serverOf(t, ""); current.Directory == s.Directory {
			node = cmp.Or(node, t.NodeID)
		}
	}

	if slices.Contains(allowed, node) {
		return []string{node}
	}
	return allowed
}

// nodesFor returns the ids of the nodes that the constraints of a spec allow, whatever their state.
func (c *Catalog) nodesFor(spec *swarm.ServiceSpec) (ids []string) {
	for _, n := range c.tx.Nodes() {
		if c.fits(spec, n) {
			ids = append(ids, n.Id)
		}
	}
	return ids
}
