package volumes

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/reason"
	"skein/runtime/shellquote"
)

// Place is where a task has to run because of its data. The zero value is anywhere.
type Place struct {
	Node   string
	Volume string // which decides, or which it waits for
	// Wait is why it can start nowhere, with the ways out.
	Wait string
	// Reason is set if moving a volume would end the wait.
	Reason reason.Reason
	// Later: another slot of its service is about to take the copy that is left, and this one is free to go anywhere when it has.
	Later bool
}

// Place returns where a pending task must go. Call it for the tasks of a service in the order of their slots: it gives each free copy to one.
func (c *Catalog) Place(t *store.Task) Place {
	svc := c.tx.Service(t.ServiceID)
	if svc == nil || t.Slot == 0 || roams(svc) {
		return Place{}
	}
	needs := c.needsOf(svc, svc.Revs[t.Revision], t.Slot)
	if len(needs) == 0 {
		return Place{}
	}
	p := c.place(svc, t, needs)
	if p.Node != "" {
		c.slotsOf(svc).promised[p.Node] = t.Slot
	}
	return p
}

// option is the copies of one volume, of which a task must start on one.
type option struct {
	name   string
	copies []*Copy
	own    bool // the slot has started on it before, or shares it with its group
	holds  bool // the task waits for them; otherwise it only prefers them
}

func (c *Catalog) place(svc *store.Service, t *store.Task, needs []Need) Place {
	var options, preferred []option
	for _, n := range needs {
		// These come last, and yield to other data: a folder that nobody can move must not block a failover or a restore of that.
		isHeldByOtherData := slices.ContainsFunc(options, func(o option) bool { return !volume.IsBelowEtc(o.name) })
		if volume.IsBelowEtc(n.Name) && isHeldByOtherData {
			continue
		}

		o, wait := c.choose(svc, t, n)
		if wait != "" {
			return Place{Volume: n.Name, Wait: wait}
		}
		if o.holds {
			options = append(options, o)
		} else {
			preferred = append(preferred, o)
		}
	}
	if len(options) == 0 && !c.grouped(svc) { // A member goes where its group is.
		options = c.withinReach(svc.Revs[t.Revision], preferred)
	}
	if len(options) == 0 {
		return Place{}
	}
	nodes := nodesOf(options[0].copies)
	for _, o := range options[1:] {
		nodes = slices.DeleteFunc(nodes, func(node string) bool { return !slices.Contains(nodesOf(o.copies), node) })
		if len(nodes) == 0 {
			a, b := options[0].copies[0], o.copies[0]
			p := Place{Volume: o.name, Wait: c.apart(a, b, c.grouped(svc))}
			if c.grouped(svc) && c.State(a).Usable() && c.State(b).Usable() {
				p.Reason = reason.Reason{Code: reason.VolumesApart, Volume: a.Name, Node: a.Hostname, Other: b.Hostname}
			}
			return p
		}
	}
	return c.pick(nodes, svc, t, options)
}

// pick chooses among the nodes that have all of a task's data.
func (c *Catalog) pick(nodes []string, svc *store.Service, t *store.Task, options []option) Place {
	// Messages name one volume, which should be the database and not its folder of init scripts.
	database := slices.IndexFunc(options, func(o option) bool { return o.copies[0].HasDatabaseOf(svc.Spec) })
	p := Place{Volume: options[max(database, 0)].name}
	if !slices.ContainsFunc(options, func(o option) bool { return o.own }) {
		promised := c.slotsOf(svc).promised
		nodes = slices.DeleteFunc(nodes, func(node string) bool { return cmp.Or(promised[node], t.Slot) != t.Slot })
	}
	if len(nodes) == 0 {
		p.Later = true
		p.Wait = fmt.Sprintf("another replica gets volume %s first", p.Volume)
		return p
	}
	broken := func(node string) *Copy {
		for _, o := range options {
			if cp := c.On(o.name, node); !cp.State.Usable() || c.tx.Node(node) == nil || c.heldBack(cp) != "" {
				return cp
			}
		}
		return nil
	}
	if i := slices.IndexFunc(nodes, func(node string) bool { return broken(node) == nil && takesTasks(c.tx.Node(node)) }); i >= 0 {
		p.Node = nodes[i]
	} else if cp := broken(nodes[0]); cp != nil {
		p.Volume = cp.Name
		p.Wait = c.Why(cp)
	} else {
		p.Node = nodes[0] // the scheduler says what is wrong with the node
	}
	return p
}

// choose returns the copies of a volume on which a task may start; none: it may create one.
func (c *Catalog) choose(svc *store.Service, t *store.Task, n Need) (o option, wait string) {
	if r := c.renamingTo(svc, svc.Revs[t.Revision], n.Name); r != nil {
		return c.optionOf(svc, r), ""
	}
	all := c.dataFor(svc.Spec, n.Name)
	o.name = n.Name
	if i := slices.IndexFunc(all, func(cp *Copy) bool { return slices.Contains(cp.Users[svc.Name], t.Slot) }); i >= 0 {
		own := option{name: n.Name, copies: all[i : i+1], own: true, holds: c.holds(svc, all[i])}
		if own.holds || !c.grouped(svc) {
			return own, ""
		}
	}
	switch {
	case len(all) == 0 && !isPerNode(n.source):
		return o, c.whyMayExist(n.Name)
	case c.grouped(svc):
		o.copies = c.holding(svc, c.Shared(n.Name))
		o.holds = len(o.copies) > 0
		o.own = true
		if len(o.copies) > 1 {
			return o, c.apart(o.copies[0], o.copies[1], true)
		}
		return o, ""
	case svc.Job() && t.Slot > 1:
		return o, ""
	}
	o.copies = c.freeCopies(svc, t, c.holding(svc, all))
	o.holds = len(o.copies) > 0
	if !o.holds {
		o.copies = c.freeCopies(svc, t, all)
		return o, ""
	}
	// A sole writer that started on the wrong one of several copies would continue outdated data, so a person chooses.
	isAmbiguous := len(o.copies) > 1 && len(c.inUse(o.copies)) == 0
	if isAmbiguous && n.Writes && isSingle(svc.Spec) {
		return o, fmt.Sprintf("volume %s is on %s, and it is not known which copy is meant: name it with \"skein volume adopt %s NODE\"", n.Name, c.hosts(o.copies), shellquote.Word(n.Name))
	}
	return o, ""
}

// likelihood says how likely a copy is the data of a slot that has not started on any.
type likelihood int

const (
	neverUsed likelihood = iota
	usedBefore
	// usedByRenamedService means that the same slot of a service which is gone has started on the copy.
	usedByRenamedService
)

func (c *Catalog) likelihoodFor(cp *Copy, slot uint64) likelihood {
	for service, slots := range cp.Users {
		if slices.Contains(slots, slot) && c.tx.ServiceByName(service) == nil {
			return usedByRenamedService
		}
	}
	if len(cp.Users) > 0 {
		return usedBefore
	}
	return neverUsed
}

// freeCopies returns the copies that a slot which has none must take before it creates one: the likeliest of those that no other slot of
// its service has. As in Swarm, further replicas get copies of their own, and so does a service whose constraints keep it from another's.
func (c *Catalog) freeCopies(svc *store.Service, t *store.Task, all []*Copy) []*Copy {
	replicas := c.slotsOf(svc)
	serviceHasData := slices.ContainsFunc(all, func(cp *Copy) bool { return replicas.otherSlotHas(cp, t.Slot) })
	var allowed, excluded []*Copy
	for _, cp := range all {
		ofOtherService := slices.ContainsFunc(c.Users(cp), func(u *store.Service) bool { return u.Id != svc.Id })
		isTaken := replicas.otherSlotHas(cp, t.Slot) || ofOtherService && serviceHasData
		if isTaken && c.likelihoodFor(cp, t.Slot) != usedByRenamedService {
			continue
		}
		node := c.tx.Node(cp.Node)
		if node == nil || c.fits(svc.Revs[t.Revision], node) {
			allowed = append(allowed, cp)
		} else if !ofOtherService && !serviceHasData {
			excluded = append(excluded, cp)
		}
	}
	// If the service's constraints rule out its only data, the task waits for that instead of starting empty.
	if allowed == nil {
		allowed = excluded
	}
	best := neverUsed
	for _, cp := range allowed {
		best = max(best, c.likelihoodFor(cp, t.Slot))
	}
	return slices.DeleteFunc(allowed, func(cp *Copy) bool { return c.likelihoodFor(cp, t.Slot) < best })
}

// withinReach narrows the copies that a task prefers to those of one node that takes it.
func (c *Catalog) withinReach(spec *swarm.ServiceSpec, preferred []option) (options []option) {
	for _, o := range preferred {
		for _, cp := range o.copies {
			node := c.tx.Node(cp.Node)
			isWithOthers := options == nil || options[0].copies[0].Node == cp.Node
			if isWithOthers && takesTasks(node) && c.fits(spec, node) {
				o.copies = []*Copy{cp}
				options = append(options, o)
				break
			}
		}
	}
	return options
}

// whyMayExist returns why a volume that is not known may exist all the same, "" if it cannot.
func (c *Catalog) whyMayExist(name string) string {
	if c.tx.Cluster().GetGeneration() == 0 {
		return ""
	}
	for _, n := range c.tx.Nodes() {
		if c.isBehind(n.Id) {
			return fmt.Sprintf("volume %s may be on node %s, which has not reported since the cluster was recovered: bring it back, remove it, or start empty with \"skein volume reset %s\"",
				name, n.Hostname, shellquote.Word(name))
		}
	}
	return ""
}

// slots is where the slots of a service are.
type slots struct {
	service  string
	exist    map[uint64]bool
	assigned map[string][]uint64 // by node: those that have a task there which is to run
	promised map[string]uint64   // by node: the last that Place has sent there
}

func (c *Catalog) slotsOf(svc *store.Service) *slots {
	s := c.slots[svc.Id]
	if s != nil {
		return s
	}
	s = &slots{service: svc.Name, exist: map[uint64]bool{}, assigned: map[string][]uint64{}, promised: map[string]uint64{}}
	c.tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.Desired() < api.TaskRemove {
			s.exist[t.Slot()] = true
		}
		if t.Live() && t.Desired() <= api.TaskRunning {
			s.assigned[t.NodeID()] = append(s.assigned[t.NodeID()], t.Slot())
		}
		return true
	})
	c.slots[svc.Id] = s
	return s
}

// otherSlotHas reports whether another slot than this one has a copy, or is about to start on it.
func (s *slots) otherSlotHas(cp *Copy, slot uint64) bool {
	other := func(o uint64) bool { return o != slot && s.exist[o] }
	return slices.ContainsFunc(cp.Users[s.service], other) || slices.ContainsFunc(s.assigned[cp.Node], other)
}

// Stays reports whether a task can run on no other node than its own.
func (c *Catalog) Stays(svc *store.Service, t *store.Task) bool {
	if t.Slot == 0 || roams(svc) {
		return false
	}
	if c.grouped(svc) && !c.GroupMayLeave(svc) || len(store.HomeVolumes(svc, t.Revision)) > 0 {
		return true
	}
	return len(c.HeldBy(svc, t)) > 0
}

// HasData reports whether a service has had data on a node, which a move of its tasks would leave behind.
func (c *Catalog) HasData(svc *store.Service) bool {
	return !roams(svc) && (len(c.Unnamed(svc.Spec)) > 0 || slices.ContainsFunc(NeedsIn(c.tx, svc, svc.Spec, 1), func(n Need) bool { return len(c.Data(n.Name)) > 0 }))
}

// Why says why no task starts on a copy, and what a person can do.
func (c *Catalog) Why(cp *Copy) string {
	state := c.State(cp)
	if wait := c.heldBack(cp); wait != "" && (state.Usable() || state == volume.Switching) {
		return wait
	}
	if newer := c.newerCopy(cp); newer != nil {
		return c.whyOutdated(cp, newer)
	}
	if n := c.tx.Node(cp.Standby); n != nil && !state.Usable() && state != volume.Conflict && state != volume.Away {
		return fmt.Sprintf(`volume %s on node %s is %s: "skein volume failover %s" starts its tasks on the standby copy on node %s`, cp.Name, c.nodeName(cp), state, shellquote.Word(cp.Name), n.Hostname)
	}
	switch state {
	case volume.Lost:
		return fmt.Sprintf("volume %s was on node %s, which was removed: %s", cp.Name, c.nodeName(cp), c.replacements(cp.Name))
	case volume.Missing:
		if cp.Kind == volume.Bind && !cp.Other {
			return fmt.Sprintf("volume %s is missing on node %s: mount its disk if it has one; otherwise %s", cp.Name, c.nodeName(cp), c.replacements(cp.Name))
		}
		return fmt.Sprintf("volume %s is missing on node %s: %s", cp.Name, c.nodeName(cp), c.replacements(cp.Name))
	case volume.Away:
		return fmt.Sprintf("volume %s is on node %s, which is down: %s", cp.Name, c.nodeName(cp), c.adviceWhileAway(cp.Name)+c.adviceToUnpin(cp.Name))
	case volume.Conflict:
		rivals := slices.DeleteFunc(c.Copies(cp.Name), func(o *Copy) bool { return o.Stamp.ID != cp.Stamp.ID || o.State != volume.Conflict })
		return fmt.Sprintf(`volume %s is on %s, and may not be the newest there: name the right copy with "skein volume adopt %s NODE"`, cp.Name, c.hosts(rivals), shellquote.Word(cp.Name))
	}
	return fmt.Sprintf("volume %s is on node %s, which does not take the task: %s", cp.Name, c.nodeName(cp), c.WaysOut(cp.Name, c.tx.Node(cp.Node)))
}

// WaysOut says what a person can do for a task that cannot run on the node of its volume.
func (c *Catalog) WaysOut(name string, node *store.Node) string {
	switch {
	case node.GetStatus().GetState() == "down":
		return c.adviceWhileAway(name) + c.adviceToUnpin(name)
	case node.IsTooOld():
		return CheckNotTooOld(node).Error()
	case c.isLeftToOwner(name):
		return fmt.Sprintf(`copy it to another node, and say so with "skein volume adopt %s NODE"`, shellquote.Word(name)) + c.adviceToUnpin(name)
	}
	return fmt.Sprintf(`"skein volume mv %s NODE" moves it`, shellquote.Word(name))
}

func (c *Catalog) replacements(name string) string {
	ways := fmt.Sprintf(`say where it is ("skein volume adopt %[1]s NODE") or start empty ("skein volume reset %[1]s")`, shellquote.Word(name))
	if c.isLeftToOwner(name) {
		return ways
	}
	return fmt.Sprintf(`restore it ("skein backup restore %[1]s", or from a file "skein volume restore %[1]s FILE"), %[2]s`, shellquote.Word(name), ways)
}

// apart says that two copies which a task needs are on different nodes.
func (c *Catalog) apart(a, b *Copy, group bool) string {
	for _, cp := range []*Copy{a, b} {
		if !c.State(cp).Usable() {
			return c.Why(cp)
		}
	}
	who := "it needs"
	if group {
		who = "its volume group has"
	}
	if a.Name == b.Name {
		return fmt.Sprintf("%s %s on %s and %s on %s: name the one to use with \"skein volume adopt %s NODE\"", who, a.Name, c.nodeName(a), b.Name, c.nodeName(b), shellquote.Word(a.Name))
	}
	return fmt.Sprintf("%s %s on %s and %s on %s: bring them to one node with \"skein volume mv\"", who, a.Name, c.nodeName(a), b.Name, c.nodeName(b))
}

func nodesOf(list []*Copy) (nodes []string) {
	for _, cp := range list {
		nodes = append(nodes, cp.Node)
	}
	return nodes
}
