package disks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/shellquote"
)

// Want is a mount of the type cluster of one task.
type Want struct {
	Name, Group string // one of them
	Slot        Slot
	Writes      bool
}

// Wants returns the cluster volumes that a task asks for, in the order of its mounts.
func Wants(tx store.ReadTx, t *store.Task) (list []Want) {
	svc := tx.Service(t.ServiceID)
	if svc == nil || svc.Revs[t.Revision] == nil {
		return nil
	}
	for _, m := range volume.ClusterMounts(svc.Revs[t.Revision].TaskTemplate.ContainerSpec) {
		values := api.TemplateTask{Slot: t.Slot, ServiceID: svc.Id, ServiceName: svc.Name, ServiceLabels: svc.Spec.Labels}
		source, err := api.ExpandTemplate(m.Source, values.Values(), nil)
		if err != nil {
			source = m.Source // which no volume is named
		}
		w := Want{Name: source, Writes: !m.ReadOnly, Slot: Slot{Service: svc.Name, Number: t.Slot, Target: m.Target}}
		if group, is := strings.CutPrefix(source, volume.GroupPrefix); is {
			w.Name, w.Group = "", group
		}
		if t.Slot == 0 {
			w.Slot.Node = t.NodeID
		}
		list = append(list, w)
	}
	return list
}

// Serves reports whether this is the volume of a mount.
func (d *Disk) Serves(w Want) bool {
	return w.Name == d.Name || w.Name == "" && w.Group == d.ClusterVolumeSpec.Group && slices.Contains(d.Slots, w.Slot)
}

// find returns the volume of a mount, or why no task starts with it.
func find(tx store.ReadTx, w Want) (doc store.Document[Disk], wait Wait) {
	if w.Name != "" {
		doc = Disks.Get(tx, w.Name)
		if doc.Version == 0 {
			return doc, Wait{Volume: w.Name, Why: fmt.Sprintf(`there is no cluster volume %s: create it with "skein volume create --driver DRIVER --type mount %s"`, w.Name, shellquote.Word(w.Name))}
		}
	} else {
		all := Disks.List(tx, "")
		i := slices.IndexFunc(all, func(doc store.Document[Disk]) bool { return doc.Value.Serves(w) })
		if i < 0 {
			why := fmt.Sprintf(`no cluster volume of the group %s is free: add one with "skein volume create --group %s"`, w.Group, shellquote.Word(w.Group))
			return doc, Wait{Volume: volume.GroupPrefix + w.Group, Why: why, Passes: Choose(tx, all, w) != ""}
		}
		doc = all[i]
	}
	switch d := &doc.Value; {
	case d.Deleting:
		wait = d.busy("cluster volume %s is being deleted", d.Name)
	case d.Info == nil:
		wait = d.busy("cluster volume %s is being created", d.Name)
	case d.ClusterVolumeSpec.Availability != docker.AvailabilityActive:
		wait = d.blocked(`cluster volume %s has the availability %s: "skein volume update --availability active %[1]s" ends that`, d.Name, d.ClusterVolumeSpec.Availability)
	case w.Writes && d.Access().Sharing == docker.SharingReadOnly:
		wait = d.blocked("cluster volume %s is for readers only: make its mount read-only", d.Name)
	}
	return doc, wait
}

// Choose returns the volume of a group that a slot which has none is to get, "" if none is free. It prefers one that a slot of its number has
// had in a service that is gone, which may have been renamed. It takes none from a service that exists, unless the volume is for sharing.
func Choose(tx store.ReadTx, all []store.Document[Disk], w Want) string {
	best, name := 0, ""
	for _, doc := range all {
		d := &doc.Value
		if d.ClusterVolumeSpec.Group != w.Group || d.Deleting || d.ClusterVolumeSpec.Availability != docker.AvailabilityActive {
			continue
		}
		shared := d.Access().Sharing == docker.SharingAll || d.Access().Sharing != docker.SharingNone && !w.Writes
		taken := slices.ContainsFunc(d.Slots, func(s Slot) bool {
			return tx.ServiceByName(s.Service) != nil && (s.Node == "" || tx.Node(s.Node) != nil)
		})
		rank := 0
		switch {
		case !taken && slices.ContainsFunc(d.Slots, func(s Slot) bool { return s.Number == w.Slot.Number }):
			rank = 4
		case len(d.Slots) == 0:
			rank = 3
		case !taken:
			rank = 2
		case shared:
			rank = 1
		}
		if rank > best {
			best, name = rank, d.Name
		}
	}
	return name
}

// Place is where a task may run because of its cluster volumes.
type Place struct {
	Nodes []string // nil: it has none
	Wait  Wait
	// Limit says which volumes keep it to Nodes.
	Limit string
}

// PlaceOf returns where a pending task may go.
func PlaceOf(tx store.ReadTx, t *store.Task) (p Place) {
	for i, w := range Wants(tx, t) {
		doc, wait := find(tx, w)
		if wait.Why != "" {
			return Place{Wait: wait}
		}
		d := &doc.Value
		nodes := d.Nodes(tx)
		if len(nodes) == 0 {
			wait := d.blocked("the driver %s of cluster volume %s runs on no node that reaches the volume: see its service", d.Driver, d.Name)
			if where := d.whereabouts(); where != "" {
				wait.Why = where + ", and " + wait.Why
			}
			return Place{Wait: wait}
		}
		limit := cmp.Or(d.whereabouts(), fmt.Sprintf("cluster volume %s needs the driver %s", d.Name, d.Driver))
		if at := d.keptOn(tx); at != "" {
			nodes = []string{at}
			limit = fmt.Sprintf("cluster volume %s is in use on node %s", d.Name, hostname(tx, at))
		}
		if i == 0 {
			p.Limit = limit
		} else {
			p.Limit += ", and " + limit
			nodes = slices.DeleteFunc(nodes, func(id string) bool { return !slices.Contains(p.Nodes, id) })
		}
		p.Nodes = nodes
		if len(nodes) == 0 {
			return Place{Wait: d.blocked("no node reaches both cluster volume %s and the task's others: %s", d.Name, p.Limit)}
		}
	}
	return p
}

// keptOn returns the node that a volume for one node stays on, "" if it is free to go. One that takes no tasks will let go of it.
func (d *Disk) keptOn(tx store.ReadTx) string {
	if d.Access().Scope != docker.ScopeSingleNode {
		return ""
	}
	for _, a := range d.Attachments {
		n := tx.Node(a.Node)
		takesTasks := isUp(n) && n.Availability == "active"
		if takesTasks && a.State != StateFenced && len(a.Live(tx)) > 0 {
			return a.Node
		}
	}
	return ""
}

// inTheWay returns an attachment that keeps a task on a node from the volume, and the task of that, if any.
func (d *Disk) inTheWay(tx store.ReadTx, t *store.Task, writes bool) (*Attachment, *store.Task) {
	sharing := d.Access().Sharing
	clashes := func(otherWrites bool) bool {
		bothWrite := writes && otherWrites
		return sharing == docker.SharingNone || sharing == docker.SharingOneWriter && bothWrite
	}
	for _, a := range d.Attachments {
		if a.State == StateFenced {
			continue // Its node cannot write any more.
		}
		live := slices.DeleteFunc(a.Live(tx), func(o *store.Task) bool { return o.ID == t.ID })
		if i := slices.IndexFunc(live, func(o *store.Task) bool { return clashes(a.Tasks[o.ID]) }); i >= 0 {
			return a, live[i]
		}
		// Another node may write without a live task: until it has unmounted the volume, or with a task that the managers have given up
		// while the node is silent.
		mayStillWrite := len(live) == 0 || !isUp(tx.Node(a.Node)) && a.hadWriter()
		switch {
		case a.Node == t.NodeID:
		case d.Access().Scope == docker.ScopeSingleNode && len(live) > 0:
			return a, live[0]
		case d.Access().Scope == docker.ScopeSingleNode:
			return a, nil
		case mayStillWrite && clashes(true):
			return a, nil
		}
	}
	return nil, nil
}

func (a *Attachment) hadWriter() bool {
	for _, writes := range a.Tasks {
		if writes {
			return true
		}
	}
	return false
}

// Decision is the answer to a node that wants to go on with a task.
type Decision struct {
	Disks   []*Disk
	Wait    Wait
	Changes []*api.Change
}

// Use decides whether a task may have its volumes. For a start it records that, and the task waits until they are mounted. held says why a
// volume's attachments must stay as they are, if they must.
func Use(tx store.ReadTx, t *store.Task, start bool, unmounted []string, held func(*Disk) string) (out Decision) {
	docs := map[string]*store.Document[Disk]{}
	var names []string
	writes := map[string]bool{}
	for _, w := range Wants(tx, t) {
		doc, wait := find(tx, w)
		if wait.Why != "" {
			return Decision{Wait: wait}
		}
		if docs[doc.Name] == nil {
			docs[doc.Name] = &doc
			names = append(names, doc.Name)
		}
		out.Disks = append(out.Disks, &docs[doc.Name].Value)
		writes[doc.Name] = writes[doc.Name] || w.Writes
	}
	if !start {
		return out
	}
	// A task gets all of its volumes or none. Otherwise two tasks could each hold what the other waits for.
	for _, name := range names {
		d := &docs[name].Value
		if wait := held(d); wait != "" {
			return Decision{Wait: d.blocked("cluster volume %s: %s", name, wait)}
		}
		if refusal := d.refuse(tx, t, writes[name]); refusal.Wait.Why != "" {
			return refusal
		}
	}
	for _, name := range names {
		d := &docs[name].Value
		if d.admit(tx, t, writes[name], slices.Contains(unmounted, d.ID)) {
			out.Changes = append(out.Changes, Disks.Expect(name, docs[name].Version), Disks.Put(name, *d))
		}
		if d.On(t.NodeID).State != docker.StatePublished {
			out.Wait = d.busy("cluster volume %s is being attached to node %s", name, hostname(tx, t.NodeID))
		}
	}
	return out
}

// refuse returns why a task cannot have the volume now. The zero value means that it can.
func (d *Disk) refuse(tx store.ReadTx, t *store.Task, writes bool) (out Decision) {
	a, other := d.inTheWay(tx, t, writes)
	switch own := d.On(t.NodeID); {
	case a == nil && own != nil && !own.InUse():
		out.Wait = d.busy("cluster volume %s is being unmounted on node %s", d.Name, hostname(tx, own.Node))
	case a == nil:
	case other == nil || other.Desired > api.TaskRunning:
		out.Wait = d.busy("cluster volume %s is not detached from node %s yet", d.Name, hostname(tx, a.Node))
	default:
		out.Wait = d.blocked("task %s on node %s has cluster volume %s, whose scope is %s and whose sharing is %s", other.ID, hostname(tx, a.Node), d.Name, d.Access().Scope, d.Access().Sharing)
		// Both tasks were placed before either had the volume. The successor of this one will be placed beside the other.
		if t.Slot != 0 && a.Node != t.NodeID && d.keptOn(tx) == a.Node {
			out.Changes = Stop(t.ID)
		}
	}
	return out
}

// admit reports whether it has changed the record. A volume that no task has is mounted anew: its node may have been fenced or restarted.
func (d *Disk) admit(tx store.ReadTx, t *store.Task, writes, unmounted bool) bool {
	a := d.On(t.NodeID)
	if a == nil {
		a = &Attachment{Node: t.NodeID, NeverPublished: true}
		d.Attachments = append(d.Attachments, a)
	}
	live := a.Live(tx)
	if _, admitted := a.Tasks[t.ID]; admitted && (!unmounted || a.State == docker.StatePending) {
		return false
	}
	if len(live) == 0 || unmounted {
		a.State = docker.StatePending
	}
	tasks := map[string]bool{t.ID: writes}
	for _, other := range live {
		tasks[other.ID] = a.Tasks[other.ID]
	}
	a.Tasks = tasks
	return true
}

// Stop is what tells tasks to end. The orchestrator replaces them.
func Stop(ids ...string) []*api.Change {
	return []*api.Change{{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: ids, Desired: uint32(api.TaskShutdown)}}}}
}
