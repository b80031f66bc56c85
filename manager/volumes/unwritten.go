package volumes

import (
	"fmt"
	"slices"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/runtime/shellquote"
)

// Copies that have only what any node can make again, from an image or from the project's files.

// IsUnwritten reports whether a copy is known to have nothing that a task has written.
func (c *Catalog) IsUnwritten(cp *Copy) bool {
	isSettled := cp.Leaving == "" && (cp.State == volume.Ready || cp.State == volume.Spare)
	// A recovered state has the mark as of its backup, and tasks may have written since.
	return cp.Unwritten && isSettled && !c.isBehind(cp.Node)
}

// observeWrites takes in what a node says of writes to a copy.
func (c *Copy) observeWrites(f *volumepb.Found) {
	if f.Unwritten && c.Kind != volume.Named {
		c.Unwritten = !c.Written
		return
	}
	// A node lists a new copy before it has filled and marked it. So the lack of a mark is final only once a task could have written.
	couldBeWritten := c.Unwritten || len(f.Tasks) > 0
	if couldBeWritten && c.Kind != volume.Named {
		c.Written = true
	}
	if c.Unwritten && c.State == volume.Spare {
		c.WrittenLate = true
	}
	c.Unwritten = false
}

// leave is for a copy whose slot of a service has started on the next one. staysTogether is set if the other replicas must follow.
func (c *Catalog) leave(left, next *Copy, svc *store.Service, staysTogether bool) {
	staysBehind := func(user *store.Service) bool {
		isMember := hasGroupLabel(svc) && hasGroupLabel(user)
		return user.Id != svc.Id && !isMember
	}
	leftStamp := left.Stamp
	wasUnwritten := c.IsUnwritten(left)
	switch {
	case left.Kind == volume.Unnamed:
		c.retire(left) // No other slot can use it.
	case !c.IsUnwritten(left) || roams(svc):
	case len(c.Users(left)) == 0:
		c.retire(left)
	case staysTogether && !slices.ContainsFunc(c.Users(left), staysBehind):
		c.succeed(next, left) // The other members must see what this one writes.
	}
	// A state from an earlier backup would go back to the copy that was left, and list what the task writes from now on as unused. So the
	// next one outranks it. Caches and the volumes of several replicas are not worth a conflict.
	isWorthIt := next.Kind != volume.Unnamed || WaitsForAnonymous(svc.Spec) && !isCache(svc.Spec, next)
	isOnlyUser := (staysTogether || isSingle(svc.Spec)) && len(next.Users) == 1
	isFresh := next.Unwritten && (hasGroupLabel(svc) || isOnlyUser)
	if wasUnwritten && left.State == volume.Spare && isWorthIt && isFresh {
		c.outrank(next, leftStamp)
	}
}

// outrank has the node of a copy store the generation after a stamp.
func (c *Catalog) outrank(cp *Copy, former Stamp) {
	if cp.Before == nil {
		cp.Before = new(cp.Stamp)
	}
	cp.Stamp = Stamp{former.ID, former.Generation + 1}
	c.put(cp)
}

// whyNotOnSpare keeps a task that has left an unwritten copy from starting on a spare with files of an earlier time, "" if it may start.
func (c *Catalog) whyNotOnSpare(svc *store.Service, slot uint64, spare *Copy) string {
	isLeft := func(cp *Copy) bool { return c.IsUnwritten(cp) && slices.Contains(cp.Users[svc.Name], slot) }
	isOtherData := spare.WrittenLate || slices.ContainsFunc(c.Data(spare.Name), isLeft)
	if !isOtherData || spare.Empty || !c.holds(svc, spare) {
		return ""
	}
	return fmt.Sprintf(`node %s has an earlier copy of volume %s, which a task has written to: use it ("skein volume adopt %[3]s %[4]s") or put it aside ("skein volume reset --node %[4]s %[3]s")`,
		c.nodeName(spare), spare.Name, shellquote.Word(spare.Name), c.nodeArgument(spare))
}
