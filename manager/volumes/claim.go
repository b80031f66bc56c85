package volumes

import (
	"cmp"
	"fmt"
	"slices"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
)

// Claim decides whether a task may use what its node has, and create what it has not. For a start it records the copies, so that the cluster
// knows of data before any is written. A task on the wrong node is told to end.
func (c *Catalog) Claim(r *volumepb.ClaimRequest) *volumepb.Answer {
	answer := &volumepb.Answer{}
	c.forget(r.NodeId, r.Removed)
	for _, f := range r.Found {
		if !f.Absent {
			c.observe(r.NodeId, f)
		} else if cp := c.On(f.Name, r.NodeId); cp != nil {
			c.observeAbsent(cp)
		}
	}
	t := c.tx.Task(r.TaskId)
	if t == nil || t.NodeID != r.NodeId || !t.Live() || t.Desired > api.TaskRunning || c.tx.Service(t.ServiceID) == nil {
		answer.Wait = "the task is to end"
		return answer
	}
	if c.isBehind(r.NodeId) { // or a newer copy that shows up later would take this one for untouched
		answer.Wait = "its node has not reported its volumes since the cluster was recovered"
		return answer
	}
	svc := c.tx.Service(t.ServiceID)
	if KeepsUnnamed(svc.Spec) {
		answer.KeepUnnamed = []string{t.ID}
	}
	if answer.Wait = cmp.Or(c.misplaced(svc, t, r.Found), c.unusable(svc, t, r.Found)); answer.Wait != "" || !r.Start {
		return answer
	}
	if answer.Wait = c.otherWriter(svc, t); answer.Wait != "" {
		return answer
	}
	for _, f := range r.Found {
		if f.Absent {
			continue // the node does not start the task then
		}
		cp := c.On(f.Name, r.NodeId)
		if cp.State != volume.Ready { // spare, or missing for a service that roams: it is a volume of its own from here on
			cp.State, cp.Other, cp.Unchecked = volume.Ready, false, false
			cp.Stamp, cp.Before = c.newStamp(f.Name, r.NodeId), &Stamp{f.Id, f.Generation}
		}
		cp.Empty = false
		c.noteStart(cp)
		c.bind(cp, svc, t.Slot)
		c.put(cp)
		answer.Stamps = appendStamp(answer.Stamps, cp, f)
	}
	return answer
}

// misplaced ends a task whose data is elsewhere. Placement may have decided before the cluster knew.
func (c *Catalog) misplaced(svc *store.Service, t *store.Task, found []*volumepb.Found) string {
	if t.Slot == 0 || roams(svc) {
		return ""
	}
	for _, n := range Needs(svc.Revs[t.Revision], svc.Id, t.Slot) {
		claimed := slices.ContainsFunc(found, func(f *volumepb.Found) bool { return f.Name == n.Name })
		here := c.On(n.Name, t.NodeID)
		if !claimed || here != nil && slices.Contains(here.Users[svc.Name], t.Slot) {
			continue
		}
		o, wait := c.choose(svc, t, n)
		switch {
		case wait != "":
			return wait
		case len(o.copies) == 0 || slices.Contains(o.copies, here):
		case !o.own && here != nil && len(here.Users[svc.Name]) > 0: // beside another replica, on that one's data
		default:
			c.stop(t.ID)
			return fmt.Sprintf("volume %s is on %s", n.Name, c.hosts(o.copies))
		}
	}
	return ""
}

// unusable returns what is wrong with a copy on the task's node.
func (c *Catalog) unusable(svc *store.Service, t *store.Task, found []*volumepb.Found) string {
	for _, f := range found {
		cp := c.On(f.Name, t.NodeID)
		if cp == nil || cp.State == volume.Spare {
			continue
		}
		if wait := c.heldBack(cp); wait != "" {
			return wait
		}
		if cp.State.Usable() {
			continue
		}
		needed := slices.ContainsFunc(c.Users(cp), func(u *store.Service) bool { return !roams(u) })
		if cp.State == volume.Conflict || needed || !roams(svc) {
			return c.Why(cp)
		}
	}
	return ""
}

// otherWriter keeps a sole writer from starting beside another task of its slot, and ends the older one. The orchestrator does not let it come
// to that, unless the service became a sole writer in the middle of an update.
func (c *Catalog) otherWriter(svc *store.Service, t *store.Task) string {
	name := c.SoleWriter(svc.Spec)
	if name == "" {
		return ""
	}
	node := ""
	if t.Slot == 0 {
		node = t.NodeID
	}
	wait := ""
	for _, other := range c.tx.TasksBySlot(svc.Id, t.Slot, node) {
		if other.ID == t.ID || other.NodeID != t.NodeID || !other.Live() || other.Desired < api.TaskRunning {
			continue
		}
		if other.Desired == api.TaskRunning && other.Generation < t.Generation {
			c.stop(other.ID)
		}
		wait = fmt.Sprintf("task %s still has volume %s", other.ID, name)
	}
	return wait
}
