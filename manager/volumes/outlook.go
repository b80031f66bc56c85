package volumes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/shellquote"
)

// Outlook gathers what a plan says of data. Its view has the tasks as they will be, and the records of volumes as they are.
type Outlook struct {
	c       *Catalog
	volumes map[string]*prospect
	renamed []*Copy // whose data goes on under another name
	// Former has the specs that the services of the plan have before the deploy.
	Former []*swarm.ServiceSpec
}

// prospect is what is ahead for one volume.
type prospect struct {
	kind       volume.Kind
	nodes      map[volume.Effect][]string
	users      []*store.Service
	changes    bool // one of them does
	writes     bool
	wait       string
	holds      bool   // it is anonymous, and its task waits for it once it is written
	image      string // of that task
	formerName string // under which it has its data so far
	unbound    *Copy  // a copy of a bound folder that this plan leaves unused
}

// Outlook returns one that is empty.
func (c *Catalog) Outlook() *Outlook { return &Outlook{c: c, volumes: map[string]*prospect{}} }

func (o *Outlook) of(name string, kind volume.Kind) *prospect {
	if o.volumes[name] == nil {
		o.volumes[name] = &prospect{kind: kind, nodes: map[volume.Effect][]string{}}
	}
	return o.volumes[name]
}

func (p *prospect) add(effect volume.Effect, hosts ...string) {
	p.nodes[effect] = append(p.nodes[effect], hosts...)
}

// Add takes in a service of the plan.
func (o *Outlook) Add(svc *store.Service, changes bool) {
	tasks := slices.DeleteFunc(o.c.tx.TasksByService(svc.Id), func(t *store.Task) bool { return t.Desired > api.TaskRunning })
	if !changes || cronjob.Is(svc.Spec) {
		tasks = slices.DeleteFunc(tasks, func(t *store.Task) bool { return o.hasEndedWhereDataHasLeft(svc, t) })
	}
	if len(tasks) == 0 { // a cron job, or no replicas: its first task will do this
		tasks = []*store.Task{{ServiceID: svc.Id, Slot: 1, Revision: svc.Revision}}
	}
	for _, t := range tasks {
		node, at := t.NodeID, Place{}
		if node == "" {
			at = o.c.Place(t)
			node = at.Node
		}
		for _, n := range slices.Concat(o.c.needsOf(svc, svc.Spec, t.Slot), o.unnamedMounts(svc, t.Slot)) {
			p := o.of(n.Name, n.Kind)
			p.changes, p.writes = p.changes || changes, p.writes || n.Writes
			if !slices.Contains(p.users, svc) {
				p.users = append(p.users, svc)
			}
			if n.Kind == volume.Unnamed {
				p.holds = o.willHold(svc, n.Name)
				p.image = containerOf(svc.Spec).Image
			}
			if r := o.c.renamingTo(svc, svc.Spec, n.Name); r != nil {
				o.renamed = append(o.renamed, r.from)
				p.formerName = r.from.Name
				n.Name = r.from.Name
			}
			if at.Volume == n.Name && at.Wait != "" && !at.Later {
				p.wait = at.Wait
				p.add(volume.Unavailable)
			} else if len(o.c.Data(n.Name)) == 0 && o.c.followsFirstReplica(svc, n.Name) {
				p.add(volume.Bound) // A forecast has no disks, so its nodes are true only for a network file system.
			} else if at.Wait == "" {
				o.addUse(p, n, node)
			}
		}
	}
}

// hasEndedWhereDataHasLeft reports whether a task is a past run of a job, whose data has moved to another node since.
// It will not run again, so it creates no volume on its node.
func (o *Outlook) hasEndedWhereDataHasLeft(svc *store.Service, t *store.Task) bool {
	if !t.State.Terminal() {
		return false
	}

	return slices.ContainsFunc(o.c.needsOf(svc, svc.Spec, t.Slot), func(n Need) bool {
		copies := o.c.Data(n.Name)
		isOnItsNode := slices.ContainsFunc(copies, func(cp *Copy) bool { return cp.Node == t.NodeID })
		return len(copies) > 0 && !isOnItsNode
	})
}

// willHold reports whether an anonymous volume, which may not exist yet, holds the task of a service once that has written to it.
func (o *Outlook) willHold(svc *store.Service, name string) bool {
	written := &Copy{Name: name, Kind: volume.Unnamed, State: volume.Ready}
	for _, cp := range o.c.Data(name) {
		written.Target = cp.Target
		written.HeldSingle = written.HeldSingle || cp.HeldSingle
	}
	for _, m := range containerOf(svc.Spec).Mounts {
		if volume.IsUnnamedAt(name, m.Target) {
			written.Target = m.Target
		}
	}
	return o.c.holds(svc, written)
}

// addUse notes that a task has a volume on a node; "": on one that is not known yet.
func (o *Outlook) addUse(p *prospect, n Need, node string) {
	var hosts []string
	if node != "" {
		hosts = []string{o.c.tx.Node(node).GetHostname()}
	}
	switch cp := o.c.On(n.Name, node); {
	case node == "" && len(o.c.Data(n.Name)) > 0:
		p.add(volume.Kept)
	case cp != nil && cp.counts() && !cp.State.Usable():
		p.wait = o.c.Why(cp)
		p.add(volume.Unavailable, hosts...)
	case cp != nil && cp.present() && !cp.Empty:
		p.add(volume.Kept, hosts...)
	case n.Kind == volume.Bind:
		p.add(volume.Bound, hosts...)
	case !isPerNode(n.source):
		p.add(volume.CreatedEmpty, hosts...)
	}
}

// unnamedMounts returns the unnamed volumes that a spec lists. Those that only its image declares are known once a node has made them.
func (o *Outlook) unnamedMounts(svc *store.Service, slot uint64) (needs []Need) {
	if !KeepsUnnamed(svc.Spec) || svc.Spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	for _, m := range svc.Spec.TaskTemplate.ContainerSpec.Mounts {
		if isAnonymous(m) {
			needs = append(needs, Need{Name: volume.UnnamedName(svc.Name, slot, m.Target), Kind: volume.Unnamed, Writes: true})
		}
	}
	return needs
}

// AddUnused takes in the data that the plan takes from its last service. For a stack without services, that is all that it has left behind.
func (o *Outlook) AddUnused(stack string) {
	for _, cp := range o.c.Readable() {
		isLeftBehind := len(o.Former) == 0 && stack != "" && o.c.StackOf(cp) == stack
		if !isLeftBehind && !o.wasUsed(cp) {
			continue
		}
		if !cp.counts() || len(o.c.Users(cp)) > 0 {
			continue
		}
		if slices.Contains(o.renamed, cp) {
			continue
		}
		if cp.Kind == volume.Unnamed && len(cp.Users) == 0 {
			continue // It was restored, and waits for the replica whose name it has.
		}
		p := o.of(cp.Name, cp.Kind)
		if kept, anywhere := p.nodes[volume.Kept]; p.wait == "" && !slices.Contains(kept, cp.Hostname) && (!anywhere || len(kept) > 0) {
			p.add(volume.LeftUnused, cp.Hostname)
			if hasBoundFolder(o.Former, cp.Name) {
				p.unbound = cp
			}
		}
	}
}

// wasUsed reports whether a slot that has had a copy still mounts its volume before the deploy.
func (o *Outlook) wasUsed(cp *Copy) bool {
	for _, spec := range o.Former {
		for _, slot := range cp.Users[spec.Name] {
			if cp.Kind == volume.Unnamed && KeepsUnnamed(spec) && !isCovered(spec, cp.Name) {
				return true
			}
			if o.slotMounts(spec, slot, cp.Name) {
				return true
			}
		}
	}
	return false
}

// wasMounted reports whether a service has a volume before the deploy, which may have no copy yet.
func (o *Outlook) wasMounted(name string) bool {
	mountsIt := func(spec *swarm.ServiceSpec) bool { return o.slotMounts(spec, 1, name) }
	return slices.ContainsFunc(o.Former, mountsIt) || slices.ContainsFunc(o.c.Data(name), o.wasUsed)
}

func (o *Outlook) slotMounts(spec *swarm.ServiceSpec, slot uint64, name string) bool {
	var serviceID string // for a template
	if svc := o.c.tx.ServiceByName(spec.Name); svc != nil {
		serviceID = svc.Id
	}
	return slices.ContainsFunc(allNeeds(spec, serviceID, slot), func(n Need) bool { return n.Name == name })
}

// Planned returns the result, by name.
func (o *Outlook) Planned() (list []volume.Planned) {
	for _, name := range slices.Sorted(maps.Keys(o.volumes)) {
		p := o.volumes[name]
		note, always := p.note(o.c, name)
		for _, effect := range slices.Sorted(maps.Keys(p.nodes)) {
			v := volume.Planned{Name: name, Kind: p.kind, Effect: effect, Nodes: slices.Compact(slices.Sorted(slices.Values(p.nodes[effect])))}
			v.WasMounted = effect != volume.CreatedEmpty && o.wasMounted(name)
			switch {
			case effect == volume.LeftUnused:
				if o.createsData() {
					v.Note = "the data is still there, and is not copied to a new volume. To go back to it, mount it as before and deploy again"
				} else if p.unbound != nil {
					v.Note = o.c.adviceToForget(p.unbound)
				}
			case effect == volume.Unavailable:
				v.Note = p.wait
			case p.changes || always:
				v.Note, note = note, ""
			default:
				continue
			}
			list = append(list, v)
		}
	}
	return list
}

// createsData reports whether a task gets a new volume or path, which its user may expect to have the data of one that is left unused.
func (o *Outlook) createsData() bool {
	for _, p := range o.volumes {
		_, isEmpty := p.nodes[volume.CreatedEmpty]
		_, isNewPath := p.nodes[volume.Bound]
		if isEmpty || isNewPath {
			return true
		}
	}
	return false
}

// note returns what a person should know of a volume, and whether to say so even if nothing changes.
func (p *prospect) note(c *Catalog, name string) (_ string, always bool) {
	nodes := slices.Concat(p.nodes[volume.Kept], p.nodes[volume.CreatedEmpty])
	slices.Sort(nodes)
	sharing := slices.DeleteFunc(slices.Clone(p.users), func(svc *store.Service) bool { return KeepsOwnCopies(svc.Spec) })
	several := func(svc *store.Service) bool { return !isSingle(svc.Spec) || svc.Job() || cronjob.Is(svc.Spec) }
	hasRealData := func(svc *store.Service) bool { return !c.HasOnlyScratchFolders(svc) }
	switch {
	case p.formerName != "":
		return "it is volume " + p.formerName + " under a new name", false
	case p.kind == volume.Unnamed:
		return volume.NoteOnAnonymous(p.image, p.holds), false
	case len(sharing) == 0 || !p.writes:
	case len(slices.Compact(nodes)) > 1:
		note := fmt.Sprintf(`the data is split: each node has a copy of its own. To keep one, run "skein volume adopt %s NODE"; if it is meant, set the label %s=on`, shellquote.Word(name), store.LabelVolumeHome)
		return note + c.adviceToUnpin(name), true
	case len(c.tx.Nodes()) <= 1:
	case p.kind == volume.Bind && !slices.ContainsFunc(p.users, hasRealData):
		return volume.NoteOnScratchFolder, false
	case c.isOutsideProject(name) && slices.ContainsFunc(sharing, func(svc *store.Service) bool { return c.followsFirstReplica(svc, name) }):
		return "all replicas run on the node where the first one starts, unless this path is on a network file system" + c.adviceToUnpin(name), false
	case c.isOutsideProject(name):
		return "each replica stays on the node where it first starts, even if it writes nothing, unless this path is on a network file system" + c.adviceToUnpin(name), false
	case p.kind == volume.Bind:
		return "each replica stays on the node where it first writes to this path, unless that is a network file system", false
	case hasGroupLabel(sharing[0]) && (len(sharing) > 1 || several(sharing[0])):
		note := fmt.Sprintf("all tasks of %s run on one node to share it", strings.Join(names(sharing), ", "))
		if slices.ContainsFunc(sharing, func(svc *store.Service) bool { return c.isDatabase(svc.Spec) }) {
			return note, false
		}
		return fmt.Sprintf("%s. To spread them, give it driver_opts such as NFS, or set the label %s=on for a copy on each node", note, store.LabelVolumeHome), false
	}
	return "", false
}

// Drained returns the data that tasks leave on a node if it is drained.
func (c *Catalog) Drained(n *store.Node) (list []volume.Planned) {
	for _, cp := range c.OfNode(n.Id) {
		users := c.Users(cp)
		if !cp.counts() || len(users) == 0 || c.IsUnwritten(cp) {
			continue
		}
		who := strings.Join(names(users), ", ")
		note := fmt.Sprintf("%s stops here, and waits until the node is active again or the volume has moved: %s", who, c.WaysOut(cp.Name, n))
		if n.IsTooOld() {
			note = fmt.Sprintf("%s stops here, and cannot start again before the node is upgraded: %s", who, c.WaysOut(cp.Name, n))
		}

		switch {
		case !slices.ContainsFunc(users, func(svc *store.Service) bool { return !isGlobal(svc.Spec) }):
			note = who + " stops here"
		case !slices.ContainsFunc(users, func(svc *store.Service) bool { return c.holds(svc, cp) }):
			note = who + " starts on another node without it"
		}
		list = append(list, volume.Planned{Name: cp.Name, Kind: cp.Kind, Effect: volume.Stranded, Nodes: []string{cmp.Or(n.Hostname, n.Id)}, Note: note})
	}
	return list
}
