package volumes

import (
	"cmp"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// What people decide: that a volume is on another node, that it starts empty, that it is given up. None of it deletes data.

// copiesToReplace returns the copies whose place a copy on the node "to" takes. That node is "" while it has not been chosen.
func (c *Catalog) copiesToReplace(r volume.Request, to string) ([]*Copy, error) {
	var old []*Copy
	data := c.Data(r.Name)
	here := c.On(r.Name, to)
	used := c.inUse(data)
	if slices.Contains(used, here) {
		// The other nodes of a global service go on with their own data.
		used = slices.DeleteFunc(used, func(cp *Copy) bool {
			hasOnlyGlobalUsers := len(c.globalUsers(cp)) == len(c.Users(cp))
			return cp != here && hasOnlyGlobalUsers
		})
	}
	if len(used) > 0 {
		data = used
	}
	broken := slices.DeleteFunc(slices.Clone(data), func(cp *Copy) bool { return c.State(cp).Usable() })
	switch {
	case r.From != "":
		cp, err := c.Find(r.Name, r.From)
		if err != nil {
			return nil, err
		}
		old = []*Copy{cp}
	case slices.Contains(broken, here):
		old = []*Copy{here}
	case len(broken) == 1:
		old = broken
	case len(broken) == 0 && !r.Force:
		// Healthy data is replaced only by force.
	case len(used) > 1 && (len(broken) > 0 || !slices.Contains(used, here)):
		// Replicas have different data under this name, and a guess could replace the wrong one's.
		return nil, errkind.Invalid("volume %s is in use on %s: name the copy that is replaced with --from", r.Name, c.hosts(used))
	default:
		old = data
	}
	for _, cp := range c.Copies(r.Name) {
		// Replacing one side of a conflict settles it, so the other sides are replaced too.
		sameData := slices.ContainsFunc(old, func(o *Copy) bool { return o.Stamp.ID == cp.Stamp.ID })
		if cp.State == volume.Conflict && sameData && !slices.Contains(old, cp) {
			old = append(old, cp)
		}
	}

	for _, cp := range old {
		// Its node would still rename such a copy, and a later deploy would find the replaced data under the other name.
		if err := c.checkKeepsName(cp); err != nil {
			return nil, err
		}
		if err := c.checkTasksCanStop(cp); err != nil {
			return nil, err
		}
	}
	return old, nil
}

// inUse returns those of some copies that a service starts tasks on.
func (c *Catalog) inUse(list []*Copy) []*Copy {
	return slices.DeleteFunc(slices.Clone(list), func(cp *Copy) bool { return len(c.Users(cp)) == 0 })
}

// globalUsers returns the global services that start a task on a copy whatever is decided about the volume on other nodes.
func (c *Catalog) globalUsers(cp *Copy) []*store.Service {
	node := c.tx.Node(cp.Node)
	return slices.DeleteFunc(c.Users(cp), func(svc *store.Service) bool {
		return node == nil || !isGlobal(svc.Spec) || !c.fits(svc.Spec, node)
	})
}

// Find returns the copy of a volume on a node, which may have been removed.
func (c *Catalog) Find(name, node string) (*Copy, error) {
	all := c.Copies(name)
	if len(all) == 0 {
		return nil, errkind.NotFound("no node of the cluster has a volume %.200s: see \"skein volume ls --cluster\"", name)
	}
	if n, err := c.tx.FindNode(node); err == nil && c.On(name, n.Id) != nil {
		return c.On(name, n.Id), nil
	}
	named := slices.DeleteFunc(slices.Clone(all), func(cp *Copy) bool { return cp.Node != node && cp.Hostname != node })
	switch len(named) {
	case 0:
		return nil, errkind.NotFound("volume %s is not on node %.200s, but on %s", name, node, c.hosts(all))
	case 1:
		return named[0], nil
	}
	return nil, errkind.Invalid("volume %s is on the %s: name one by its id", name, c.hosts(named))
}

// Target returns the node on which a volume is to be restored, or to start empty.
func (c *Catalog) Target(r volume.Request, empty bool) (volume.Outcome, error) {
	var to *store.Node
	if r.Node != "" {
		var err error
		if to, err = c.tx.FindNode(r.Node); err != nil {
			return volume.Outcome{}, err
		}
	}
	old, err := c.copiesToReplace(r, to.GetId())
	if err != nil {
		return volume.Outcome{}, err
	}
	if to == nil && len(old) == 0 && !empty {
		to = c.tx.Node(r.Near)
		// If the volume's last copy was given up, this one will be the data of its services, so it goes where they can run.
		if len(c.Data(r.Name)) == 0 && len(c.servicesOf(r.Name, nil)) > 0 {
			if best := c.bestNode(r, nil, false); best != nil && !c.isBehind(best.Id) {
				to = best
			}
		}
	}
	if to == nil {
		to = c.bestNode(r, old, empty)
	}
	if to == nil {
		return volume.Outcome{}, errkind.Conflict("no node that its services may run on is free for volume %s: name one with --node", r.Name)
	}
	if err := CheckNotTooOld(to); err != nil {
		return volume.Outcome{}, err
	}
	return volume.Outcome{Node: to.Hostname, NodeID: to.Id, Replaces: len(old) > 0}, nil
}

// servicesOf returns the services that mount a volume by its name, or have started on one of some copies.
func (c *Catalog) servicesOf(name string, used []*Copy) []*store.Service {
	return slices.DeleteFunc(slices.Clone(c.tx.Services()), func(svc *store.Service) bool {
		hasStarted := slices.ContainsFunc(used, func(cp *Copy) bool { return len(cp.Users[svc.Name]) > 0 && c.mounts(svc, cp) })
		return !hasStarted && !slices.ContainsFunc(NeedsIn(c.tx, svc, svc.Spec, 1), func(n Need) bool { return n.Name == name })
	})
}

// bestNode returns a node that takes the tasks of a volume: where their other volumes are, else where this one was, else the one that is near.
func (c *Catalog) bestNode(r volume.Request, old []*Copy, empty bool) *store.Node {
	services := c.servicesOf(r.Name, old)
	var wished []string
	for _, svc := range services {
		for _, n := range c.needsOf(svc, svc.Spec, 1) {
			other := slices.DeleteFunc(c.Data(n.Name), c.IsUnwritten)
			if n.Name != r.Name && len(other) == 1 && c.State(other[0]).Usable() {
				wished = append(wished, other[0].Node)
			}
		}
	}
	wished = append(wished, nodesOf(old)...)
	wished = append(wished, r.Near)
	for _, n := range c.tx.Nodes() {
		wished = append(wished, n.Id)
	}
	for _, id := range wished {
		// The copy that is replaced by force is put aside, and so is the spare that a move has left of a folder. All other data of this
		// name is in the way.
		there := c.On(r.Name, id)
		isReplaced := r.Force && (!empty || !c.isOutsideProject(r.Name)) && slices.Contains(old, there)
		isLeftByMove := len(old) > 0 && there != nil && there.State == volume.Spare && c.IsFolder(r.Name)
		mayPutAside := isReplaced || isLeftByMove
		if hasFiles(there) && !mayPutAside {
			continue
		}
		n := c.tx.Node(id)
		isExcluded := func(svc *store.Service) bool { return !c.fits(svc.Spec, n) }
		if takesTasks(n) && !slices.ContainsFunc(services, isExcluded) {
			return n
		}
	}
	return nil
}

// hasFiles reports whether the node of a copy, which may be nil, has anything under the copy's name.
func hasFiles(cp *Copy) bool { return cp != nil && cp.present() && !cp.Empty }

// Adopt makes data that a node has the volume: the spare that the request names, or else what is there under the volume's name. Tasks that
// run on a former copy end, and start again on this one.
func (c *Catalog) Adopt(r volume.Request, now time.Time) (volume.Outcome, error) {
	to, err := c.tx.FindNode(r.Node)
	if err != nil {
		return volume.Outcome{}, err
	}
	if r.Spare != "" {
		return c.adoptSpare(r, to, now)
	}
	if outer := c.switchAround(r.Name, to.Id); outer != nil {
		return c.adoptWithOuter(r, outer)
	}
	here := c.On(r.Name, to.Id)
	if here == nil || !here.present() {
		if c.isOutsideProject(r.Name) {
			return volume.Outcome{}, errkind.NotFound("node %s has nothing at %.200s: copy the files there first", to.Hostname, r.Name)
		}
		return volume.Outcome{}, errkind.NotFound("node %s has no volume %.200s: put the data there first, with \"skein volume restore\"", to.Hostname, r.Name)
	}
	old, err := c.copiesToReplace(r, to.Id)
	if err != nil {
		return volume.Outcome{}, err
	}
	out := c.replace(r.Name, old, to, volume.Ready)
	adopted := c.On(r.Name, to.Id)
	adopted.Unstarted = out.Replaces
	c.inherit(adopted, r.Identity)
	c.adoptInner(r.Name, old, to)
	return out, nil
}

// Reset lets the tasks of a volume start with an empty one. What a node still has of it is kept as a spare copy.
func (c *Catalog) Reset(r volume.Request, now time.Time) (volume.Outcome, error) {
	r.Force = true
	if len(c.Data(r.Name)) == 0 && c.whyMayExist(r.Name) == "" {
		return volume.Outcome{}, errkind.NotFound("no node of the cluster has had a volume %.200s: see \"skein volume ls --cluster\"", r.Name)
	}
	target, err := c.Target(r, true)
	if err != nil {
		return target, err
	}
	old, _ := c.copiesToReplace(r, target.NodeID) // Target has done the same
	for _, cp := range old {
		running := slices.ContainsFunc(c.tasksOn(cp), func(t *store.Task) bool { return t.State == api.TaskRunning })
		if running && c.State(cp) == volume.Ready {
			return target, errkind.Conflict("volume %s is healthy on node %s, and a task is using it: scale its service to 0 first", r.Name, c.nodeName(cp))
		}
	}
	to := c.tx.Node(target.NodeID)
	if !hasFiles(c.On(r.Name, to.Id)) {
		c.resetInner(r.Name, old, to)
		return c.replace(r.Name, old, to, volume.New), nil
	}
	return c.switchIn(r.Name, old, to, Switch{}, now)
}

// replace puts a copy on a node in the place of others. It has their identity in a new generation, so that one of them that returns is known
// to be outdated.
func (c *Catalog) replace(name string, old []*Copy, to *store.Node, state volume.State) volume.Outcome {
	next := c.On(name, to.Id)
	if next == nil {
		next = &Copy{Name: name, Kind: kindOf(name), Node: to.Id, Size: -1}
	} else if next.State == volume.Missing {
		c.stopTasksOn(next)
	}
	stamp := c.newStamp(name, to.Id)
	for _, cp := range old {
		// The decision also stands against a newer copy under another name.
		outranked := cmp.Or(c.newerCopy(cp), cp).Stamp
		if outranked.Generation >= stamp.Generation {
			stamp = Stamp{outranked.ID, outranked.Generation + 1}
		}
	}
	next.State = state
	next.Stamp = stamp
	next.Before = nil
	next.Origin = originOf(stamp, old, state)
	next.Unchecked = true
	next.Other = false
	next.Empty = false
	next.Unwritten = false
	next.Written = false
	next.WrittenLate = false
	// This is a decision, so nothing about the copy is open any more.
	next.PresumedSince = 0
	next.Newer = Location{}
	next.Switch = nil
	next.Unstarted = false
	if next.Restore == RestoreWaiting {
		next.Restore = RestorePassedOver
	}
	c.put(next)
	out := volume.Outcome{Node: to.Hostname, NodeID: to.Id, Replaces: len(old) > 0}
	for _, cp := range old {
		if cp == next {
			continue
		}
		next.Kind = cp.Kind
		staysInUse := len(c.globalUsers(cp)) > 0 // The next task there makes it a volume of its own again.
		c.succeed(next, cp)
		if c.On(name, cp.Node) != nil && !staysInUse {
			out.Kept = append(out.Kept, c.nodeName(cp))
		}
	}
	c.put(next)
	out.Users = names(c.Users(next))
	return out
}

func kindOf(name string) volume.Kind {
	if name != "" && name[0] == '/' {
		return volume.Bind
	}
	return volume.Named
}

func names(services []*store.Service) (out []string) {
	for _, svc := range services {
		out = append(out, svc.Name)
	}
	return out
}

// Forget drops the record of a copy that its node cannot delete. Tasks that wait for it start with an empty one.
func (c *Catalog) Forget(cp *Copy, force bool) error {
	state := c.State(cp)
	if users := names(c.Users(cp)); len(users) > 0 && !force {
		return errkind.Conflict("volume %s on node %s is %s, and service %s would start without it: add --force to give it up", cp.Name, c.nodeName(cp), state, users[0])
	}
	if n := c.tx.Node(cp.Node); n != nil && cp.present() && !force {
		return errkind.Unavailable("volume %s is on node %s, which is %s: remove it when the node is back, or forget it until then with \"skein volume rm --force --node %s %s\"",
			cp.Name, c.nodeName(cp), cmp.Or(n.Status.GetState(), "away"), c.nodeArgument(cp), shellquote.Word(cp.Name))
	}
	c.drop(cp)
	c.settleRivals(cp)
	return nil
}

// Holder returns the node of a copy if that has data of its name and is up, else nil.
func (c *Catalog) Holder(cp *Copy) *store.Node {
	if n := c.tx.Node(cp.Node); cp.present() && !isDown(n) {
		return n
	}
	return nil
}
