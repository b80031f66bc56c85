package volumes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/stackvolume"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Data follows its mount point. An anonymous volume that gets a name is switched in for the named one, and a rollback switches it back.

// givenNames has a document for each anonymous volume whose data is a named volume now, by its former name.
const givenNames store.Collection[naming] = "volume-names"

// naming says that a service mounts a named volume where one of its slots had an anonymous one.
type naming struct {
	Service   string
	Slot      uint64
	Target    string
	Anonymous string
	Named     string
}

// renaming is data that is to become a volume which has none yet, in either direction of a naming.
type renaming struct {
	naming
	from *Copy
}

func (r *renaming) isUndo() bool { return r.from.Name == r.Named }

// namingsOf returns those of a spec, whether or not they have been carried out. Several replicas have no one content to keep.
func (c *Catalog) namingsOf(spec *swarm.ServiceSpec) (list []naming) {
	if !WaitsForAnonymous(spec) {
		return nil
	}
	slot := c.onlySlot(spec.Name)
	for _, m := range containerOf(spec).Mounts {
		isWhole := m.VolumeOptions == nil || m.VolumeOptions.Subpath == ""
		if m.Source == "" || !volume.IsLocal(m) || !isWhole {
			continue
		}
		n := naming{Service: spec.Name, Slot: slot, Target: m.Target, Anonymous: volume.UnnamedName(spec.Name, slot, m.Target), Named: m.Source}
		if len(c.Data(n.Anonymous)) > 0 || givenNames.Get(c.tx, n.Anonymous).Value.Named == n.Named {
			list = append(list, n)
		}
	}
	return list
}

// onlySlot returns the slot of a single replica. Scaling down may have left another one than the first.
func (c *Catalog) onlySlot(service string) uint64 {
	if svc := c.tx.ServiceByName(service); svc != nil {
		if existing := slices.Sorted(maps.Keys(c.slotsOf(svc).exist)); len(existing) > 0 {
			return existing[0]
		}
	}
	return 1
}

// deployedNamings returns those of the file that was last deployed to a service's stack. They are known before the deploy has written all
// services, and still after it was rolled back.
func (c *Catalog) deployedNamings(svc *store.Service) []naming {
	return deployedStacks.Get(c.tx, svc.Spec.Labels[api.StackLabel]).Value.Namings
}

// renamingTo returns the data that is to become a volume which a version of a service mounts, nil if there is none.
func (c *Catalog) renamingTo(svc *store.Service, spec *swarm.ServiceSpec, name string) *renaming {
	if len(c.Data(name)) > 0 || roams(svc) || isGlobal(svc.Spec) {
		return nil
	}
	if volume.IsUnnamedName(name) {
		return c.undoOfNaming(svc, spec, name)
	}
	var unwritten *renaming
	for _, n := range slices.Concat(c.deployedNamings(svc), c.namingsOf(spec)) {
		from := c.renamable(n, n.Anonymous)
		if n.Named != name || from == nil {
			continue
		}
		if !c.IsUnwritten(from) {
			return &renaming{n, from}
		}
		// Its task may write until it is stopped, but there is nothing to wait for.
		if node := c.tx.Node(from.Node); unwritten == nil && takesTasks(node) && c.fits(spec, node) {
			unwritten = &renaming{n, from}
		}
	}
	return unwritten
}

// undoOfNaming returns the named volume that an anonymous one has become, if a version of its service has taken the name away again.
func (c *Catalog) undoOfNaming(svc *store.Service, spec *swarm.ServiceSpec, anonymous string) *renaming {
	n := givenNames.Get(c.tx, anonymous).Value
	if n.Service != svc.Name || isCovered(spec, anonymous) || mountOf(spec, n.Named) != nil {
		return nil
	}
	from := c.renamable(n, n.Named)
	if from == nil {
		return nil
	}
	// A rollback takes the name from the stack's other services too, though perhaps later. Otherwise they keep the data.
	isRollback := slices.Contains(c.deployedNamings(svc), n)
	for _, other := range c.servicesOf(n.Named, nil) {
		isOfStack := other.Spec.Labels[api.StackLabel] == svc.Spec.Labels[api.StackLabel]
		givesItUp := other.Id == svc.Id || isRollback && isOfStack
		if !givesItUp {
			return nil
		}
	}
	return &renaming{n, from}
}

// ReturnsToAnonymous reports whether some data has got its name by a naming that the service's spec undoes, so that the service keeps it.
func (c *Catalog) ReturnsToAnonymous(w Written, svc *store.Service) bool {
	undo := c.renamingTo(svc, svc.Spec, volume.UnnamedName(svc.Name, c.onlySlot(svc.Name), w.target))
	return undo != nil && undo.from.Name == w.name
}

// PresentNames returns the names that renamed volumes have now, by their former ones.
func (c *Catalog) PresentNames() map[string]string {
	present := map[string]string{}
	note := func(former, now string) {
		if len(c.Data(former)) == 0 && len(c.Data(now)) > 0 {
			present[former] = now
		}
	}
	for _, given := range givenNames.List(c.tx, "") {
		note(given.Value.Anonymous, given.Value.Named)
	}
	for _, deployed := range deployedStacks.List(c.tx, "") {
		for _, n := range deployed.Value.Namings {
			note(n.Named, n.Anonymous) // It was rolled back.
		}
	}
	return present
}

// checkNotRenamed refuses to switch a restored copy in under a name that its volume has lost since the restore began. The service would go
// on with the earlier data.
func (c *Catalog) checkNotRenamed(name string, s Switch) error {
	if of, _, _ := volume.ParseKeptName(s.Spare); of != name {
		return nil // A renaming may give the name back.
	}

	present := c.PresentNames()[name]
	if present == "" {
		return nil
	}
	return errkind.Conflict("volume %s was not restored, because a deploy has renamed it to %s: wait for the deploy to end, and restore %[2]s", name, present)
}

// awaitsRenaming reports whether the next task of a service gets a copy under another name. Until then no spec names the copy, and it
// must not pass for unused.
func (c *Catalog) awaitsRenaming(svc *store.Service, cp *Copy) bool {
	for _, slot := range cp.Users[svc.Name] {
		for _, n := range c.needsOf(svc, svc.Spec, slot) {
			if r := c.renamingTo(svc, svc.Spec, n.Name); r != nil && r.from == cp {
				return true
			}
			if next := c.On(n.Name, cp.Node); next != nil && c.renamedBy(next) == cp {
				return true
			}
		}
	}
	return false
}

// renamedBy returns the data of a service that the switch of a copy is about to rename, nil if there is none.
func (c *Catalog) renamedBy(cp *Copy) *Copy {
	if cp.Switch == nil {
		return nil
	}
	from := c.On(cp.Switch.Spare, cp.Node)
	if from == nil || len(from.Users) == 0 || from.Kind != volume.Unnamed && cp.Kind != volume.Unnamed {
		return nil
	}
	return from
}

// renamable returns the copy of a volume that the slot of a naming has, nil if there is none.
func (c *Catalog) renamable(n naming, name string) *Copy {
	data := c.Data(name)
	for _, cp := range data {
		isRestored := name == n.Anonymous && len(data) == 1 && len(cp.Users) == 0
		isOfSlot := isRestored || slices.Contains(cp.Users[n.Service], n.Slot)
		if isOfSlot && cp.State != volume.New {
			return cp
		}
	}
	return nil
}

// mountOf returns the mount of a named volume in a spec, nil if there is none.
func mountOf(spec *swarm.ServiceSpec, name string) *mount.Mount {
	for _, m := range containerOf(spec).Mounts {
		if m.Source == name {
			return &m
		}
	}
	return nil
}

// optionOf sends a task to the data that is to be renamed for it.
func (c *Catalog) optionOf(svc *store.Service, r *renaming) option {
	o := option{name: r.from.Name, copies: []*Copy{r.from}, own: true, holds: true}
	if r.isUndo() {
		// The image may have stopped declaring the volume when the file stopped naming it.
		namedAt := c.tx.Document(givenNames.ID(r.Anonymous)).GetMeta().GetCreated()
		o.holds = !c.hasRunSince(svc, r.Slot, Use{Created: namedAt})
	}
	return o
}

// renameFor decides the switches that give a task its data under the names that it claims. It returns why the task waits, "" if there
// is nothing to rename.
func (c *Catalog) renameFor(svc *store.Service, t *store.Task, found []*volumepb.Found) (wait string) {
	for _, f := range found {
		switch r := c.renamingTo(svc, svc.Revs[t.Revision], f.Name); {
		case r == nil:
		case r.Service != svc.Name:
			wait = r.whyOthersWait()
		case r.from.Node != t.NodeID || r.from.State != volume.Ready || c.heldBack(r.from) != "":
			wait = c.Why(r.from)
		default:
			wait = c.rename(r, f.Name, svc, t)
		}
	}
	return wait
}

func (n naming) whyOthersWait() string {
	return fmt.Sprintf("volume %s gets its content from service %s, when that is updated: if that update waits for this task, first deploy the name for %[2]s alone", n.Named, n.Service)
}

// rename records the switch, and returns why the task waits. The task itself goes on: it has not started, and would count as a failed update.
func (c *Catalog) rename(r *renaming, name string, svc *store.Service, t *store.Task) (wait string) {
	if err := c.CheckNotSwitching(r.from); err != nil {
		return err.Error()
	}
	s := Switch{Spare: r.from.Name, Identity: r.from.Identity(), Labels: r.labels(svc.Revs[t.Revision])}
	if _, err := c.recordSwitch(name, nil, c.tx.Node(t.NodeID), s, time.Unix(0, t.Created)); err != nil {
		return err.Error()
	}
	c.stopTasksOn(r.from)
	// From now on a rollback waits for this node too. If it started on another, both names would have data.
	r.from.Unwritten = false
	r.from.Written = true
	c.put(r.from)
	next := c.On(name, t.NodeID)
	// The stamp goes on under each name, so that a state from an earlier backup knows the data after a rollback.
	next.Stamp = Stamp{r.from.Stamp.ID, r.from.Stamp.Generation + 1}
	next.Stack = s.Labels[api.StackLabel]
	if r.isUndo() {
		next.Kind = volume.Unnamed
		next.Written = true // Nobody has watched for writes while it had a name.
		c.more = append(c.more, givenNames.Delete(r.Anonymous))
	} else {
		c.more = append(c.more, givenNames.Put(r.Anonymous, r.naming))
	}
	c.bind(next, svc, t)
	c.put(next)
	return c.whySwitching(next)
}

// nameWithoutRenaming is for a new volume on which a task starts because its anonymous one is unwritten and out of reach. That is a naming
// too: a rollback must find what is written from now on.
func (c *Catalog) nameWithoutRenaming(created *Copy, spec *swarm.ServiceSpec) {
	for _, n := range c.namingsOf(spec) {
		left := c.renamable(n, n.Anonymous)
		if n.Named == created.Name && left != nil && c.IsUnwritten(left) {
			c.outrank(created, left.Stamp) // A state from an earlier backup would go back to the one that is left.
			c.retire(left)
			c.more = append(c.more, givenNames.Put(n.Anonymous, n))
		}
	}
}

// labels returns those that the volume would have if a task of this spec had created it. They say which stack may use it.
func (r *renaming) labels(spec *swarm.ServiceSpec) map[string]string {
	if r.isUndo() {
		return map[string]string{volume.LabelUnnamed: r.Target, api.StackLabel: spec.Labels[api.StackLabel]}
	}
	m := mountOf(spec, r.Named)
	if m == nil || m.VolumeOptions == nil {
		return nil
	}
	labels := maps.Clone(m.VolumeOptions.Labels)
	if stack := cmp.Or(labels[stackvolume.Label], labels[api.StackLabel]); stack != "" {
		labels[api.StackLabel] = stack
	}
	return labels
}
