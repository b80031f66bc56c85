package backups

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// redirect turns the plan to restore a volume into the plan to replace r.Into with its backup.
func (r *restoration) redirect(tx store.ReadTx, plan *volume.Plan) error {
	source := r.Volumes[0]
	if !isReplaceable(volumes.Open(tx, nil), r.Into) {
		return errkind.NotFound(`there is no volume %.200s with data to replace: see "skein volume ls --cluster", or make a new one with --as`, r.Into)
	}
	if plan.Point.Has(r.Into) {
		return errkind.Invalid("the backup has %s itself: leave out --into, or name another volume", r.Into)
	}
	var replaced []string
	for _, name := range plan.Point.Names() {
		if name == source {
			replaced = append(replaced, r.Into)
			continue
		}
		counterpart := r.counterpartOf(tx, name)
		if counterpart == "" || counterpart == r.Into || r.belongsToSource(tx, counterpart) {
			return errkind.Conflict("the backup also has %s, and the service of %s has no volume of its own at the same path: restore each volume by itself with --only", name, r.Into)
		}
		replaced = append(replaced, counterpart)
	}
	plan.Source = source
	plan.Volumes = replaced
	plan.Loss = fmt.Sprintf("all data of %s is replaced by that of %s, but stays in a spare volume", strings.Join(replaced, ", "), strings.Join(plan.Point.Names(), ", "))
	plan.Newer, plan.Diverged = nil, nil // They are of the source, which does not change.
	return nil
}

// belongsToSource reports whether a restore into another volume must leave a volume alone, because the source's service writes to it too.
func (r *restoration) belongsToSource(tx store.ReadTx, name string) bool {
	if r.Into == "" {
		return false
	}
	svc, slot := r.writerOf(tx, r.Volumes[0])
	return name == r.Volumes[0] || svc != nil && slices.Contains(writableVolumes(volumes.Open(tx, nil), svc, slot), name)
}

// counterpartOf returns the volume that the service of r.Into has where the source's service has another, or "".
func (r *restoration) counterpartOf(tx store.ReadTx, name string) string {
	from, fromSlot := r.writerOf(tx, r.Volumes[0])
	to, toSlot := r.writerOf(tx, r.Into)
	if from == nil || to == nil {
		return ""
	}
	counterpart := ""
	if place, isAnonymous := strings.CutPrefix(name, volume.UnnamedPrefix(from.Name, fromSlot)); isAnonymous {
		counterpart = volume.UnnamedPrefix(to.Name, toSlot) + place
	}
	for _, theirs := range from.Spec.TaskTemplate.ContainerSpec.Mounts {
		for _, ours := range to.Spec.TaskTemplate.ContainerSpec.Mounts {
			if theirs.Source == name && path.Clean(theirs.Target) == path.Clean(ours.Target) && !ours.ReadOnly {
				counterpart = ours.Source
			}
		}
	}
	if counterpart == "" || !isReplaceable(volumes.Open(tx, nil), counterpart) {
		return ""
	}
	return counterpart
}

// replacedMembers returns the volumes that a plan replaces, with the identities that they get. Another volume does not get that of the
// source: its backups go on in their own line.
func replacedMembers(plan volume.Plan) (members []volume.Member) {
	if plan.Source == "" {
		return slices.Clone(plan.Point.Members)
	}
	for _, name := range plan.Volumes {
		members = append(members, volume.Member{Name: name})
	}
	return members
}
