package volumes

import (
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// Need is data that a task mounts.
type Need struct {
	Name   string
	Kind   volume.Kind
	Writes bool
	// BoundFolder marks a bind that the spec mounts only through a volume with o=bind.
	BoundFolder bool
	source      string // as the spec has it, perhaps a template
	stack       string // that creates it; "" for an external one
}

// Needs returns the named local volumes and the binds with data that a slot of a service mounts. A name that depends on the node or on the
// task is not found in any record: such data is never another task's. Bound folders are left out: see NeedsIn.
func Needs(spec *swarm.ServiceSpec, serviceID string, slot uint64) []Need {
	return slices.DeleteFunc(allNeeds(spec, serviceID, slot), func(n Need) bool { return n.BoundFolder })
}

// NeedsIn is Needs with the bound folders that count as binds in a cluster. spec is that of one of the service's revisions.
func NeedsIn(tx store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec, slot uint64) []Need {
	return slices.DeleteFunc(allNeeds(spec, svc.Id, slot), func(n Need) bool { return n.BoundFolder && !countsAsBind(tx, svc, n.Name) })
}

func allNeeds(spec *swarm.ServiceSpec, serviceID string, slot uint64) (needs []Need) {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		n := Need{Kind: volume.Named, Writes: !m.ReadOnly, source: m.Source}
		if m.VolumeOptions != nil {
			n.stack = m.VolumeOptions.Labels[api.StackLabel]
		}
		if strings.Contains(m.Source, "{{") {
			task := api.TemplateTask{Slot: slot, ServiceID: serviceID, ServiceName: spec.Name, ServiceLabels: spec.Labels}
			m.Source, _ = api.ExpandTemplate(m.Source, task.Values(), nil) // the node reports a bad template
		}

		storage := volume.StorageOf(m)
		n.Name = storage.CopyName()
		if !storage.IsLocalVolume() {
			n.Kind = volume.Bind
		}
		if storage.Kind == volume.StorageBoundFolder {
			n.BoundFolder = true
			n.source = storage.Path
			n.stack = ""
		}

		if i := slices.IndexFunc(needs, func(o Need) bool { return o.Name == n.Name }); i >= 0 {
			needs[i].Writes = needs[i].Writes || n.Writes
			needs[i].BoundFolder = needs[i].BoundFolder && n.BoundFolder
		} else if n.Name != "" {
			needs = append(needs, n)
		}
	}
	return needs
}

// needsOf is NeedsIn with what only records show. Folders below /etc come last.
func (c *Catalog) needsOf(svc *store.Service, spec *swarm.ServiceSpec, slot uint64) []Need {
	return append(c.needsWithUnnamed(svc, spec, slot), c.etcFoldersOf(svc.Spec, spec, slot)...)
}

// needsWithUnnamed adds the anonymous volumes that the slot has had, or that were restored for it.
func (c *Catalog) needsWithUnnamed(svc *store.Service, spec *swarm.ServiceSpec, slot uint64) []Need {
	needs := NeedsIn(c.tx, svc, spec, slot)
	if !KeepsUnnamed(spec) {
		return needs
	}
	for _, cp := range c.loadAll(copies.Names(c.tx, volume.UnnamedPrefix(svc.Name, slot))) {
		isOfSlot := cp.Kind == volume.Unnamed && (len(cp.Users[svc.Name]) > 0 || volume.IsUnnamedName(cp.Name))
		if !isOfSlot || !cp.counts() || isCovered(spec, cp.Name) {
			continue
		}
		if !slices.ContainsFunc(needs, func(n Need) bool { return n.Name == cp.Name }) {
			needs = append(needs, Need{Name: cp.Name, Kind: volume.Unnamed, Writes: true})
		}
	}
	for _, name := range givenNames.Names(c.tx, volume.UnnamedPrefix(svc.Name, slot)) {
		if c.renamingTo(svc, spec, name) != nil {
			needs = append(needs, Need{Name: name, Kind: volume.Unnamed, Writes: true})
		}
	}
	return needs
}

// KeepsUnnamed reports whether the slots of a service keep their unnamed volumes.
func KeepsUnnamed(spec *swarm.ServiceSpec) bool {
	return spec != nil && !store.IsJob(spec) && project.ReadAsCompose(spec.Labels)
}

// Unnamed returns the unnamed volumes that the slots of a service keep.
func (c *Catalog) Unnamed(spec *swarm.ServiceSpec) []*Copy {
	if !KeepsUnnamed(spec) {
		return nil
	}
	return slices.DeleteFunc(c.loadAll(copies.Names(c.tx, spec.Name+".")), func(cp *Copy) bool {
		return cp.Kind != volume.Unnamed || !cp.counts() || len(cp.Users[spec.Name]) == 0
	})
}

// Users returns the services that exist and start tasks on a copy, by name.
func (c *Catalog) Users(cp *Copy) (users []*store.Service) {
	for _, name := range slices.Sorted(maps.Keys(cp.Users)) {
		if svc := c.tx.ServiceByName(name); svc != nil && (c.mounts(svc, cp) || c.awaitsRenaming(svc, cp)) {
			users = append(users, svc)
		}
	}
	return users
}

// mounts reports whether the slots of a service that have had a copy still mount its volume.
func (c *Catalog) mounts(svc *store.Service, cp *Copy) bool {
	if cp.Kind == volume.Unnamed {
		return KeepsUnnamed(svc.Spec) && !isCovered(svc.Spec, cp.Name)
	}
	if volume.IsBelowEtc(cp.Name) {
		return slices.Contains(pathsBelowEtc(svc.Spec), cp.Name)
	}
	return slices.ContainsFunc(cp.Users[svc.Name], func(slot uint64) bool {
		return slices.ContainsFunc(NeedsIn(c.tx, svc, svc.Spec, slot), func(n Need) bool { return n.Name == cp.Name || isPerNode(n.source) })
	})
}

func isPerNode(source string) bool { return strings.Contains(source, ".Node.") }

// tasksOn returns the tasks that have a copy, or are about to.
func (c *Catalog) tasksOn(cp *Copy) (tasks []*store.Task) {
	for _, t := range c.tx.TasksByNode(cp.Node) {
		svc := c.tx.Service(t.ServiceID)
		if !t.Live() || svc == nil {
			continue
		}
		if slices.ContainsFunc(c.needsOf(svc, svc.Revs[t.Revision], t.Slot), func(n Need) bool { return n.Name == cp.Name }) {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// bind notes that a slot starts on a copy, and on no other of its volume. Of a job only the first slot counts: it may have millions.
func (c *Catalog) bind(cp *Copy, svc *store.Service, t *store.Task) {
	if isLent(svc, cp) {
		return // The volume stays its replica's, whose last use tells whether the service still mounts it.
	}

	slot := t.Slot
	if cp.Kind == volume.Unnamed {
		cp.noteUse(Use{Created: t.Created, Revision: t.Revision})
	}
	if svc.Job() && slot > 1 {
		if len(cp.Users[svc.Name]) == 0 {
			c.addUser(cp, svc.Name, slot)
		}
		return
	}
	if slices.Contains(cp.Users[svc.Name], slot) {
		return
	}
	if cp.Kind != volume.Named {
		cp.Stack = svc.Spec.Labels[api.StackLabel]
	}
	// This is asked first, because the folder looks split while the slot has two copies.
	staysTogether := hasGroupLabel(svc) || c.replicasShareFolder(svc)
	c.addUser(cp, svc.Name, slot)
	if slot == 0 { // of a global service: it is on every node
		return
	}
	for _, other := range c.Copies(cp.Name) {
		i := slices.Index(other.Users[svc.Name], slot)
		if other == cp || i < 0 {
			continue
		}
		other.Users[svc.Name] = slices.Delete(other.Users[svc.Name], i, i+1)
		if len(other.Users[svc.Name]) == 0 {
			delete(other.Users, svc.Name)
		}
		c.put(other)
		c.leave(other, cp, svc, staysTogether)
	}
}

// maxUsers bounds the services that a copy remembers. Beyond it, those that are gone are forgotten.
const maxUsers = 32

func (c *Catalog) addUser(cp *Copy, service string, slot uint64) {
	if cp.Users == nil {
		cp.Users = map[string][]uint64{}
	}
	if len(cp.Users) >= maxUsers {
		maps.DeleteFunc(cp.Users, func(name string, _ []uint64) bool { return c.tx.ServiceByName(name) == nil })
	}
	if i, found := slices.BinarySearch(cp.Users[service], slot); !found {
		cp.Users[service] = slices.Insert(cp.Users[service], i, slot)
	}
	c.put(cp)
}

// roams reports whether a service asks to run anywhere, with whatever data is there.
func roams(svc *store.Service) bool { return svc.Spec.Labels[store.LabelVolumeHome] == "off" }

func isGlobal(spec *swarm.ServiceSpec) bool {
	return spec.Mode.Global != nil || spec.Mode.GlobalJob != nil
}

// KeepsOwnCopies reports whether a service asks for a copy on each of its nodes, which volume groups then leave alone.
func KeepsOwnCopies(spec *swarm.ServiceSpec) bool {
	return isGlobal(spec) || spec.Labels[store.LabelVolumeHome] != "" && spec.Labels[store.LabelVolumeGroup] == ""
}

// Shared returns the copies of a volume that count for a volume group: those that services use, or else those that none does.
func (c *Catalog) Shared(name string) []*Copy {
	var used, unused []*Copy
	for _, cp := range c.Data(name) {
		users := c.Users(cp)
		if len(users) == 0 {
			unused = append(unused, cp)
		} else if slices.ContainsFunc(users, func(svc *store.Service) bool { return !KeepsOwnCopies(svc.Spec) }) {
			used = append(used, cp)
		}
	}
	if used == nil {
		return unused
	}
	return used
}
