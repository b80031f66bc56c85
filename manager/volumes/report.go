package volumes

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

// maxChanged bounds the records that one transaction of a report changes.
const maxChanged = 200

// Report takes in all that a node has. Unless done, it has stopped at a bound: commit the changes and call it again on a new view.
func (c *Catalog) Report(r *volumepb.ReportRequest) (_ *volumepb.Answer, done bool) {
	// The leader does not keep calling a node that is marked down. One that has just come back could miss a switch, so it asks again.
	answer := &volumepb.Answer{Again: isDown(c.tx.Node(r.NodeId))}
	before := lastReports.Get(c.tx, r.NodeId)
	// Until a node's first report, its homes are all that is known of its volumes. They become records first, so that the report can
	// show one of them to be missing.
	if before.Version == 0 && c.adoptHomesOn(r.NodeId) {
		return nil, false
	}
	c.forget(r.NodeId, r.Removed)
	c.forgetCleared(r.NodeId, r.Cleared)
	listed := map[string]*volumepb.Found{}
	for _, f := range r.Found {
		if len(c.changed) >= maxChanged {
			return nil, false
		}
		listed[f.Name] = f
		cp := c.observe(r.NodeId, f)
		c.bindRunning(cp, f.Tasks)
		if len(f.Tasks) == 0 {
			c.settleLastUse(cp)
		}
		c.markIfHoldingSingle(cp)
		if cp.Restore == RestoreWaiting {
			c.useRestored(cp.Name)
		}
		answer.Stamps = appendStamp(answer.Stamps, cp, f)
		if len(c.Users(cp)) > 0 || c.mayStandIn(cp) || c.isAwaitedAsNewer(cp) {
			answer.InUse = append(answer.InUse, f.Name)
		}
	}
	for _, cp := range c.OfNode(r.NodeId) {
		if len(c.changed) >= maxChanged {
			return nil, false
		}
		if c.On(cp.Name, cp.Node) == nil {
			continue // It was a spare, and has just been switched in.
		}
		if cp.Switch != nil {
			c.followSwitch(cp, listed, r.SwitchProblems[cp.Name])
		}
		if cp.Switch != nil {
			answer.Switches = append(answer.Switches, c.switchOrder(cp))
		}
		if listed[cp.Name] == nil {
			c.observeAbsent(cp)
		}
		answer.Again = answer.Again || cp.State == volume.Missing || c.twin(cp) != nil
	}
	if len(r.Found) > 0 && c.awaitsFirstReport(r.NodeId) {
		c.compareAcrossNames(r.NodeId)
	}
	for _, id := range r.Anonymous {
		if c.slotKeepsUnnamed(id) {
			answer.KeepUnnamed = append(answer.KeepUnnamed, id)
		}
	}
	current := lastReport{Generation: c.tx.Cluster().GetGeneration(), Untracked: r.Untracked.GetNames(), ListsUntracked: r.Untracked != nil}
	if before.Version == 0 || !reflect.DeepEqual(before.Value, current) {
		c.more = append(c.more, lastReports.Put(r.NodeId, current))
	}
	return answer, true
}

// slotKeepsUnnamed reports whether a task is meant to run, and its slot keeps the task's anonymous volumes.
func (c *Catalog) slotKeepsUnnamed(taskID string) bool {
	t := c.tx.Task(taskID)
	if t == nil || t.Desired != api.TaskRunning {
		return false
	}
	svc := c.tx.Service(t.ServiceID)
	return svc != nil && KeepsUnnamed(svc.Spec)
}

// mayStandIn reports whether a copy may be all that is left of a volume which services use and cannot reach.
func (c *Catalog) mayStandIn(cp *Copy) bool {
	return cp.State == volume.Spare && slices.ContainsFunc(c.Data(cp.Name), func(o *Copy) bool { return !c.State(o).Usable() && len(c.Users(o)) > 0 })
}

// forget drops the copies that a person has removed on their node.
func (c *Catalog) forget(node string, removed []*volumepb.Stamp) {
	for _, s := range removed {
		if cp := c.On(s.Name, node); cp != nil && cp.State != volume.New && cp.is(Stamp{s.Id, s.Generation}) {
			c.drop(cp)
			c.settleRivals(cp)
		}
	}
}

// is reports whether data with a stamp is this copy.
func (c *Copy) is(s Stamp) bool {
	return c.Unchecked || s == c.Stamp || c.awaits(s)
}

// bindRunning adopts tasks that were started without a claim, under an earlier release or under a state that was replaced.
func (c *Catalog) bindRunning(cp *Copy, tasks []string) {
	for _, id := range tasks {
		t := c.tx.Task(id)
		if t == nil || t.NodeID != cp.Node || t.Desired > api.TaskRunning || cp.State != volume.Ready {
			continue
		}
		if svc := c.tx.Service(t.ServiceID); svc != nil {
			c.bind(cp, svc, t)
			cp.PresumedSince = 0
			cp.Unstarted = false
			c.put(cp)
		}
	}
}

// appendStamp adds the stamp that a node must store with what it found, if that has another.
func appendStamp(stamps []*volumepb.Stamp, cp *Copy, f *volumepb.Found) []*volumepb.Stamp {
	if cp.Before == nil || *cp.Before != (Stamp{f.Id, f.Generation}) {
		return stamps
	}
	return append(stamps, &volumepb.Stamp{Name: cp.Name, Id: cp.Stamp.ID, Generation: cp.Stamp.Generation})
}

// observe compares data on a node with its record.
func (c *Catalog) observe(node string, f *volumepb.Found) *Copy {
	found := Stamp{f.Id, f.Generation}
	cp := c.On(f.Name, node)
	if cp != nil && c.switchOf(cp) != nil {
		return cp // Only a whole report shows how far the switch has got: see followSwitch.
	}
	// Other data has replaced a copy that nobody needed, so nothing is missing and the record begins anew.
	if cp != nil && !cp.counts() && !cp.is(found) {
		cp = nil
	}
	switch {
	case cp == nil:
		cp = &Copy{Name: f.Name, Node: node, Hostname: c.tx.Node(node).GetHostname(), State: volume.Ready, Stamp: found, Size: -1}
		c.introduce(cp)
	case cp.State == volume.New || cp.is(found):
		c.confirm(cp, found)
	case found.ID == cp.Stamp.ID && found.Generation > cp.Stamp.Generation:
		// It was replaced here after the backup that this state is from.
		lastKnown := cp.Stamp.Generation
		cp.State = volume.Ready
		cp.Stamp = found
		cp.Before = nil
		cp.Other = false
		c.presume(cp, lastKnown)
	case cp.hasKeptName() && found.Generation > 1:
		// The node has begun to switch this spare in, and has given it the stamp that the volume is to get.
		cp.State = volume.Ready
		cp.Stamp = found
		cp.Before = nil
		cp.Other = false
		c.presume(cp, 0)
	default:
		// The node has other data under this name. Tasks must not take that for theirs.
		cp.State = volume.Missing
		cp.Other = true
		c.put(cp)
		c.settleRivals(cp)
		return cp
	}
	if cp.State == volume.Spare {
		c.dispute(cp, found)
	}
	c.holdIfOutdated(cp)
	if f.Restored && cp.Restore == "" && len(cp.Users) == 0 {
		cp.Restore = RestoreWaiting
	}
	cp.Kind = volume.Kind(f.Kind)
	cp.SingleFile = f.SingleFile
	cp.WasAhead = f.WasAhead
	cp.EmptyFolder = cp.Kind == volume.Bind && f.Empty && !f.SingleFile
	cp.Stack = cmp.Or(f.Stack, cp.Stack)
	cp.Empty = f.Empty && len(cp.Users) == 0
	if volume.IsUnnamedAt(f.Name, f.Target) {
		cp.Target = f.Target
	}
	cp.observeWrites(f)
	if f.Size >= 0 {
		cp.Size = f.Size
	}
	c.put(cp)
	return cp
}

// confirm notes that a node has the data that its record describes.
func (c *Catalog) confirm(cp *Copy, found Stamp) {
	cp.Before = nil
	cp.Unchecked = false
	cp.Other = false
	if cp.State == volume.New || cp.State == volume.Missing {
		cp.State = volume.Ready
	}
	if cp.Stamp.ID == "" {
		cp.Stamp = Stamp{found.ID, max(1, found.Generation)}
	}
	if found != cp.Stamp {
		cp.Before = &found
	}
	if was := c.twin(cp); was != nil && c.rejoined(was, cp) {
		cp.State = volume.Ready
		c.succeed(cp, was)
	}
}

// introduce decides what data is that its node has not had before: a volume of its own, or one that has come from another node.
func (c *Catalog) introduce(cp *Copy) {
	data := c.Data(cp.Name)
	if cp.Stamp.Generation == 0 {
		// It is a spare, or was left by a move that did not end. It becomes the volume only if there is nothing else.
		if len(data) > 0 {
			cp.State = volume.Spare
		} else {
			cp.Before = new(cp.Stamp)
			cp.Stamp.Generation = 1
		}
		return
	}
	var lastKnown uint64
	for _, known := range data {
		if known.Stamp.ID == cp.Stamp.ID {
			lastKnown = cmp.Or(known.PresumedSince, known.Stamp.Generation)
			c.rank(cp, known)
		}
	}
	if cp.State == volume.Ready {
		c.presume(cp, lastKnown)
	}
}

// rank decides between a copy that is new to the cluster and a known one of the same data.
func (c *Catalog) rank(cp, known *Copy) {
	older := cp.Stamp.Generation < known.Stamp.Generation && !known.awaits(cp.Stamp)
	newer := cp.Stamp.Generation > known.Stamp.Generation
	// A copy that is being switched is only stored as missing.
	knownIsGone := known.State == volume.Missing && c.switchOf(known) == nil || c.tx.Node(known.Node) == nil
	switch {
	case older:
		cp.State = volume.Spare
	case newer && !knownIsGone && !c.isBehind(known.Node):
		// Tasks may have written to the older one since its node reported.
		cp.State = volume.Conflict
		known.State = volume.Conflict
		known.PresumedSince = 0
		c.put(known)
	case newer || knownIsGone || c.rejoined(known, cp):
		// This comes first, because succeed gives the known copy the stamp of a spare.
		if known.awaits(cp.Stamp) {
			cp.Stamp = known.Stamp
			cp.Before = known.Before
		}
		c.succeed(cp, known)
	default:
		// It was copied by hand, or with the whole machine.
		cp.State = volume.Spare
	}
}

// awaits reports whether the data of a copy still has this stamp, which its node was to replace.
func (c *Copy) awaits(s Stamp) bool { return c.Before != nil && *c.Before == s }

// rejoined reports whether the node of a copy has left the cluster and is back as the node of another.
func (c *Catalog) rejoined(was, is *Copy) bool {
	old, n := c.tx.Node(was.Node), c.tx.Node(is.Node)
	return isDown(old) && old.Hostname == n.GetHostname() && old.Status.GetSince() < n.GetMeta().GetCreated()+int64(missedWithin)
}

// missedWithin is how long a node that has left without a word may pass for ready. One that lived on for longer is another machine.
const missedWithin = 30 * time.Second

// twin returns the copy that a spare one may turn out to be, on a machine that has joined again before it was missed; nil if there is none.
func (c *Catalog) twin(cp *Copy) *Copy {
	if cp.State != volume.Spare || cp.Stamp.Generation == 0 {
		return nil
	}
	for _, was := range c.Data(cp.Name) {
		if was.Stamp == cp.Stamp && was.Hostname == cp.Hostname {
			return was
		}
	}
	return nil
}

func (c *Catalog) observeAbsent(cp *Copy) {
	switch {
	case cp.State == volume.New, c.switchOf(cp) != nil:
	case !cp.counts(), c.isSpareInsideFolder(cp):
		c.drop(cp)
	default:
		cp.State = volume.Missing
		cp.Other = false
		c.put(cp)
		c.settleRivals(cp)
	}
}

// settleRivals ends a conflict of which one side is gone.
func (c *Catalog) settleRivals(gone *Copy) {
	rivals := slices.DeleteFunc(c.Copies(gone.Name), func(cp *Copy) bool { return cp.State != volume.Conflict || cp.Stamp.ID != gone.Stamp.ID })
	if len(rivals) != 1 {
		return
	}
	last := rivals[0]
	if c.On(gone.Name, gone.Node) != nil && last.Stamp.Generation <= gone.Stamp.Generation {
		return // The one that may be newer has vanished, and no person has said that the other will do.
	}
	last.State = volume.Ready
	c.holdIfOutdated(last)
	c.succeed(last, gone)
	c.put(last)
}

// succeed has a copy take the place of another, whose tasks end.
func (c *Catalog) succeed(next, old *Copy) {
	c.stopTasksOn(old)
	c.restartReaders(old)
	for name, list := range old.Users {
		for _, slot := range list {
			c.addUser(next, name, slot)
		}
	}
	next.Stack = cmp.Or(next.Stack, old.Stack)
	next.noteUse(c.lastUse(old))
	next.HeldSingle = next.HeldSingle || old.HeldSingle
	next.Target = cmp.Or(next.Target, old.Target)
	if !next.Continues(next.Init.Stamp) {
		next.Init = old.Init // It is void unless the successor turns out to continue that data, as after a move.
	}
	// The data keeps its identity. A reset that came after the successor's generation did not empty that one.
	if next.Stamp.ID == old.Stamp.ID && old.Origin <= next.Stamp.Generation {
		next.Origin = max(next.Origin, old.Origin)
	}
	if old.Inherited.InPlaceOf == next.ownIdentity() {
		next.Inherited = old.Inherited
	}
	if c.On(old.Name, old.Node) != nil {
		c.retire(old)
	}
}

func (c *Catalog) stopTasksOn(cp *Copy) {
	var ids []string
	for _, t := range c.tasksOn(cp) {
		if t.Desired <= api.TaskRunning {
			ids = append(ids, t.ID)
		}
	}
	c.stop(ids...)
}

// retire makes a copy spare, or drops its record where there is no data to keep.
func (c *Catalog) retire(cp *Copy) {
	// The data is replaced under whichever name it has by now. Otherwise a rollback would wait for the former name, or go back in time.
	if from := c.renamedBy(cp); from != nil && from.Switch == nil {
		c.retire(from)
	}
	if !cp.present() || c.tx.Node(cp.Node) == nil {
		c.drop(cp)
		return
	}
	if cp.Before == nil && cp.Stamp.ID != "" {
		cp.Before = new(cp.Stamp)
	}
	cp.State = volume.Spare
	cp.Users = nil
	cp.Standby = ""
	cp.Leaving = ""
	cp.Switch = nil
	cp.PresumedSince = 0
	cp.Newer = Location{}
	// With generation 0 on its disk, no state from a backup takes it for the real one.
	cp.Stamp.Generation = 0
	c.put(cp)
}
