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
	// What the node has just seen on its disk is newer than its last report.
	c.forget(r.NodeId, r.Removed)
	for _, f := range r.Found {
		if !f.Absent {
			c.observe(r.NodeId, f)
		} else if cp := c.On(f.Name, r.NodeId); cp != nil {
			c.observeAbsent(cp)
		}
	}

	t := c.tx.Task(r.TaskId)
	if !shouldRunOn(t, r.NodeId) || c.tx.Service(t.ServiceID) == nil {
		return &volumepb.Answer{Wait: "the task is to end"}
	}
	// A recovered state lets a newer copy replace the copy on a node that has not reported yet, because no task can have written to that
	// one. That holds only if no task starts there before the report.
	if c.isBehind(r.NodeId) {
		return &volumepb.Answer{Wait: "its node has not reported its volumes since the cluster was recovered"}
	}
	if err := CheckNotTooOld(c.tx.Node(r.NodeId)); err != nil {
		return &volumepb.Answer{Wait: err.Error()}
	}
	svc := c.tx.Service(t.ServiceID)
	answer := &volumepb.Answer{BoundFolders: c.boundFoldersToRecord(svc, t)}
	if KeepsUnnamed(svc.Spec) {
		answer.KeepUnnamed = []string{t.ID}
	}
	answer.Wait = cmp.Or(c.stopIfMisplaced(svc, t, r.Found), c.whyUnusable(svc, t, r.Found))
	if answer.Wait == "" {
		answer.Wait = c.renameFor(svc, t, r.Found)
		answer.Again = len(c.Switches()) > 0 // A node learns of a switch from the answer to a report.
	}
	if answer.Wait != "" || !r.Start {
		return answer
	}
	answer.MissingFolder = c.missingFolder(svc, t, answer.BoundFolders, r.Found)
	if answer.MissingFolder != nil {
		return answer
	}
	c.noteProgram(cmp.Or(svc.Revs[t.Revision], svc.Spec), r.Database)
	answer.Wait = c.awaitOtherWriter(svc, t)
	if answer.Wait == "" {
		answer.Wait = c.awaitOtherServer(t, r.Running)
	}
	if answer.Wait != "" {
		return answer
	}
	for _, f := range r.Found {
		if f.Absent {
			continue // The node does not start a task whose volume has vanished.
		}
		cp := c.On(f.Name, r.NodeId)
		c.recordStart(cp, f, svc, t)
		answer.Stamps = appendStamp(answer.Stamps, cp, f)
	}
	c.followInit(svc, t, r.Found)
	return answer
}

// shouldRunOn reports whether a task, which may be nil, is assigned to a node and has neither ended nor been told to.
func shouldRunOn(t *store.Task, node string) bool {
	if t == nil || t.NodeID != node {
		return false
	}
	return t.Live() && t.Desired <= api.TaskRunning
}

// recordStart records that a slot of a service starts on the data that its node has found.
func (c *Catalog) recordStart(cp *Copy, found *volumepb.Found, svc *store.Service, t *store.Task) {
	// The data is a spare, or stands where the copy of a service that runs anywhere is missing. The task's writes make it a volume of its
	// own, so it gets a stamp that no other copy has.
	if cp.State != volume.Ready {
		cp.State = volume.Ready
		cp.Other = false
		cp.Unchecked = false
		cp.WrittenLate = false
		cp.Stamp = c.newStamp(cp.Name, cp.Node)
		cp.Before = &Stamp{found.Id, found.Generation}
	}
	if cp.Empty {
		c.nameWithoutRenaming(cp, svc.Revs[t.Revision])
	}
	cp.Empty = false
	c.noteStart(cp)
	c.bind(cp, svc, t)
	c.put(cp)
}

// stopIfMisplaced ends a task whose data is on another node, because placement may have decided before the cluster knew of that data.
// It returns why the task must not start here, "" if it may.
func (c *Catalog) stopIfMisplaced(svc *store.Service, t *store.Task, found []*volumepb.Found) string {
	if t.Slot == 0 || roams(svc) {
		return ""
	}
	for _, n := range c.needsOf(svc, svc.Revs[t.Revision], t.Slot) {
		claimed := slices.ContainsFunc(found, func(f *volumepb.Found) bool { return f.Name == n.Name })
		here := c.On(n.Name, t.NodeID)
		hasStartedHere := here != nil && slices.Contains(here.Users[svc.Name], t.Slot)
		if !claimed || hasStartedHere {
			continue
		}
		o, wait := c.choose(svc, t, n)
		if wait != "" {
			return wait
		}
		if !o.holds || slices.Contains(nodesOf(o.copies), t.NodeID) {
			continue
		}
		// A slot that has no data yet may share that of another replica on this node.
		besideReplica := here != nil && len(here.Users[svc.Name]) > 0
		if besideReplica && !o.own {
			continue
		}
		c.stop(t.ID)
		return fmt.Sprintf("volume %s is on %s", n.Name, c.hosts(o.copies))
	}
	return ""
}

// whyUnusable returns what is wrong with one of the copies on the task's node, "" if the task may use them all.
func (c *Catalog) whyUnusable(svc *store.Service, t *store.Task, found []*volumepb.Found) string {
	for _, f := range found {
		cp := c.On(f.Name, t.NodeID)
		if cp == nil {
			continue
		}
		if cp.State == volume.Spare {
			if wait := c.whyNotOnSpare(svc, t.Slot, cp); wait != "" {
				return wait
			}
			continue
		}
		if wait := c.heldBack(cp); wait != "" {
			return wait
		}
		if err := c.CheckNotSwitching(cp); err != nil {
			return err.Error()
		}
		if cp.State.Usable() {
			continue
		}
		// A service that runs anywhere may start without the missing data, unless another service is waiting for that.
		needed := slices.ContainsFunc(c.Users(cp), func(u *store.Service) bool { return !roams(u) })
		if cp.State == volume.Conflict || needed || !roams(svc) {
			return c.Why(cp)
		}
	}
	return ""
}

// awaitOtherWriter keeps a sole writer from starting beside another task of its slot, and ends the older one. It returns why the task must
// wait, "" if it need not. The orchestrator starts two such tasks only if the service became a sole writer in the middle of an update.
func (c *Catalog) awaitOtherWriter(svc *store.Service, t *store.Task) string {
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
		isBeside := other.ID != t.ID && other.NodeID == t.NodeID
		mayWrite := other.Live() && other.Desired >= api.TaskRunning
		if !isBeside || !mayWrite {
			continue
		}
		if other.Desired == api.TaskRunning && other.Generation < t.Generation {
			c.stop(other.ID)
		}
		wait = fmt.Sprintf("task %s still has volume %s", other.ID, name)
	}
	return wait
}
