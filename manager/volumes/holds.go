package volumes

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// The rule: a task waits for what it has written, for its named volumes, and for writable paths outside its project. It waits for nothing else.

// holds reports whether the task of a service runs only on the node of a copy, and so waits for that node.
func (c *Catalog) holds(svc *store.Service, cp *Copy) bool {
	switch {
	case roams(svc), isGlobal(svc.Spec), c.IsUnwritten(cp):
		return false
	case isLent(svc, cp):
		return true
	case cp.Kind == volume.Unnamed:
		isOfSingle := isSingle(svc.Spec) || cp.HeldSingle
		return KeepsUnnamed(svc.Spec) && isOfSingle && !isCache(svc.Spec, cp) && !c.isAbandoned(svc, cp)
	}
	return true
}

// WaitsForAnonymous reports whether a service is of the kind that its anonymous volumes begin to hold.
func WaitsForAnonymous(spec *swarm.ServiceSpec) bool {
	return KeepsUnnamed(spec) && isSingle(spec) && spec.Labels[store.LabelVolumeHome] != "off"
}

// holding returns those of some copies that hold the task of a service.
func (c *Catalog) holding(svc *store.Service, list []*Copy) []*Copy {
	return slices.DeleteFunc(slices.Clone(list), func(cp *Copy) bool { return !c.holds(svc, cp) })
}

// deployedStacks has a document for each stack whose file was deployed by 0.10.0 or later. A label would make an unchanged file a change.
const deployedStacks store.Collection[deployedStack] = "volume-stacks"

type deployedStack struct {
	Namings []naming `json:",omitempty"`
}

// RecordFile returns the change that notes the deploy of a stack's file, with the names that its services give to anonymous volumes.
func (c *Catalog) RecordFile(stack string, specs []*swarm.ServiceSpec) *api.Change {
	var deployed deployedStack
	for _, spec := range specs {
		deployed.Namings = append(deployed.Namings, c.namingsOf(spec)...)
	}
	return deployedStacks.Put(stack, deployed)
}

// IsDeployRecorded reports whether a stack has the record of RecordFile.
func IsDeployRecorded(tx store.ReadTx, stack string) bool {
	return tx.Document(deployedStacks.ID(stack)) != nil
}

// ForgetDeploy returns the changes that undo RecordFile for a stack that is removed.
func ForgetDeploy(tx store.ReadTx, stack string) []*api.Change {
	if !IsDeployRecorded(tx, stack) {
		return nil
	}
	return []*api.Change{deployedStacks.Delete(stack)}
}

// isCache reports whether an anonymous volume of a service is a cache.
func isCache(spec *swarm.ServiceSpec, cp *Copy) bool {
	return volume.IsCache(containerOf(spec), cp.target())
}

// target returns the path at which tasks mount an anonymous volume, "" if that is not known.
func (c *Copy) target() string {
	if c.Target != "" {
		return c.Target
	}
	// A restored volume has only its name, which spells a plain path and ends in a hash that proves the reading.
	words := strings.Split(strings.TrimPrefix(path.Ext(c.Name), "."), "-")
	if spelled := "/" + path.Join(words[:len(words)-1]...); volume.IsUnnamedAt(c.Name, spelled) {
		return spelled
	}
	return ""
}

// containerOf returns an empty container for a spec that has none, or is nil.
func containerOf(spec *swarm.ServiceSpec) *swarm.ContainerSpec {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return &swarm.ContainerSpec{}
	}
	return spec.TaskTemplate.ContainerSpec
}

// isCovered reports whether a spec mounts something else in the place of an anonymous volume.
func isCovered(spec *swarm.ServiceSpec, anonymous string) bool {
	return slices.ContainsFunc(containerOf(spec).Mounts, func(m mount.Mount) bool {
		return !isAnonymous(m) && volume.IsUnnamedAt(anonymous, m.Target)
	})
}

// isAnonymous reports whether a mount asks for an anonymous volume that its slot can keep.
func isAnonymous(m mount.Mount) bool { return m.Source == "" && !m.ReadOnly && volume.IsLocal(m) }

// HoldingAnonymous returns the names of the anonymous volumes that hold the task of a service.
func (c *Catalog) HoldingAnonymous(svc *store.Service) (names []string) {
	for _, cp := range c.holding(svc, c.Unnamed(svc.Spec)) {
		names = append(names, cp.Name)
	}
	for _, n := range Needs(svc.Spec, svc.Id, 1) {
		if r := c.renamingTo(svc, svc.Spec, n.Name); r != nil {
			names = append(names, r.from.Name)
		}
	}
	return names
}

// GroupMayLeave reports whether the volume group of a service shares only folders that nobody has written to, and nothing holds a member.
// Any other group stays on its node, because a job may have left data there of which there is no record.
func (c *Catalog) GroupMayLeave(svc *store.Service) bool {
	group := c.GroupOf(svc)
	hasFolder := false
	for _, member := range c.stackOf(svc) {
		if !group.Has(member) {
			continue
		}
		if len(c.HoldingAnonymous(member)) > 0 {
			return false
		}
		for _, n := range NeedsIn(c.tx, member, member.Spec, 1) {
			shared := c.Shared(n.Name)
			if n.BoundFolder && len(shared) == 0 {
				continue // It is on a network file system.
			}
			mayBeUnrecorded := len(shared) == 0 && hasGroupLabel(svc) // Only a label brings jobs into a group.
			if mayBeUnrecorded || len(c.holding(member, shared)) > 0 {
				return false
			}
			hasFolder = true
		}
	}
	return hasFolder
}

// stackOf returns the services of a service's stack, itself included.
func (c *Catalog) stackOf(svc *store.Service) []*store.Service {
	return slices.DeleteFunc(slices.Clone(c.tx.Services()), func(other *store.Service) bool {
		return other.Spec.Labels[api.StackLabel] != svc.Spec.Labels[api.StackLabel]
	})
}
