package volumes

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// A one-off command works on the data of the service that it is like.

// dataFor returns the copies of a volume among which a task of a spec chooses. Other services may have other data of that name.
func (c *Catalog) dataFor(spec *swarm.ServiceSpec, name string) []*Copy {
	all := c.Data(name)
	if !oneoff.Is(spec) {
		return all
	}

	model := spec.Labels[oneoff.Label]
	ofModel := slices.DeleteFunc(slices.Clone(all), func(cp *Copy) bool { return len(cp.Users[model]) == 0 })
	if len(ofModel) == 0 {
		return all
	}
	return ofModel
}

// MountDataOfModel gives the spec of a one-off command the mounts that only the leader knows of. It takes away those with the files of its
// service's database, which the client cannot do for an image whose server only nodes have seen.
func (c *Catalog) MountDataOfModel(spec *swarm.ServiceSpec) {
	if !oneoff.Is(spec) {
		return
	}
	model := c.tx.ServiceByName(spec.Labels[oneoff.Label])
	if model == nil {
		return
	}

	seen := c.programOf(model.Spec)
	hasDatabase := func(m mount.Mount) bool { return volume.ExposesDatabase(m, containerOf(model.Spec), seen) }
	container := containerOf(spec)
	container.Mounts = slices.DeleteFunc(container.Mounts, hasDatabase)

	for _, cp := range c.anonymousToLend(model, spec) {
		// With its name and without its labels, the node neither refills the volume nor deletes it with the command's container.
		lent := mount.Mount{Type: mount.TypeVolume, Source: cp.Name, Target: cp.target(), VolumeOptions: &mount.VolumeOptions{NoCopy: true}}
		if hasDatabase(lent) {
			continue
		}

		container.Mounts = slices.DeleteFunc(container.Mounts, func(m mount.Mount) bool { return volume.IsUnnamedAt(cp.Name, m.Target) })
		container.Mounts = append(container.Mounts, lent)
	}
}

// anonymousToLend returns the anonymous volumes in which a service's only replica has data, and which a one-off command would have too.
func (c *Catalog) anonymousToLend(model *store.Service, spec *swarm.ServiceSpec) (lent []*Copy) {
	// Whoever may create the command may deploy its stack, but its label can name any service.
	isOfStack := spec.Labels[api.StackLabel] == model.Spec.Labels[api.StackLabel]
	if !isOfStack || !isSingle(model.Spec) {
		return nil
	}

	for _, cp := range c.writtenAnonymous(model.Spec) {
		isInUse := c.isAlone(model, cp.SlotOf(model)) && !c.isAbandoned(model, cp)
		if isInUse && cp.target() != "" && !isCovered(spec, cp.Name) {
			lent = append(lent, cp)
		}
	}
	return lent
}

// isLent reports whether a copy is a replica's anonymous volume that a one-off command mounts by its name.
func isLent(svc *store.Service, cp *Copy) bool {
	return cp.Kind == volume.Unnamed && oneoff.Is(svc.Spec)
}

// CheckOneOff refuses a one-off command whose data is on a node that is down, removed or drained.
// A person waits for it, unlike for a replica.
func (c *Catalog) CheckOneOff(spec *swarm.ServiceSpec) error {
	if !oneoff.Is(spec) {
		return nil
	}

	isWithinReach := func(cp *Copy) bool {
		state := c.State(cp)
		return state != volume.Away && state != volume.Lost && c.whyDrained(cp) == ""
	}
	for _, need := range append(allNeeds(spec, "", 1), c.etcFoldersOf(spec, spec, 1)...) {
		data := slices.DeleteFunc(c.dataFor(spec, need.Name), c.IsUnwritten)
		if len(data) > 0 && !slices.ContainsFunc(data, isWithinReach) {
			return errkind.Conflict("the command needs the data of %s: %s", spec.Labels[oneoff.Label], cmp.Or(c.whyDrained(data[0]), c.Why(data[0])))
		}
	}
	return nil
}

// whyDrained explains that the node of a copy is up but drained, and is "" for any other node. A pause is short, so a command waits it out.
func (c *Catalog) whyDrained(cp *Copy) string {
	n := c.tx.Node(cp.Node)
	if n == nil || isDown(n) || swarm.NodeAvailability(n.Availability) != swarm.NodeAvailabilityDrain {
		return ""
	}
	return fmt.Sprintf(`volume %s is on node %s, which is drained: run "skein node update --availability active %[2]s"`, cp.Name, c.nodeName(cp))
}
