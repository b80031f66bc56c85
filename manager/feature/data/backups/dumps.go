package backups

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

func isOfDump(plan volume.Plan) bool { return plan.Point != nil && plan.Point.Kind == volume.DumpPoint }

func loadsDump(plan volume.Plan) bool {
	return isOfDump(plan) && plan.Refusal == "" && plan.Skipped == ""
}

// loaderOf returns the service that loads the dump of a plan, with its command. It is the service of the volume that is replaced, whose image
// has to read the files afterwards. If that volume names no command, the one that was dumped may.
func (r *restoration) loaderOf(tx store.ReadTx, plan volume.Plan) (*job, error) {
	replaced, dumped := plan.Volumes[0], plan.Point.Members[0].Name
	svc, slot := r.writerOf(tx, replaced)
	if svc == nil {
		return nil, errkind.Conflict("its backup is a dump, and no service uses volume %s that could load it: deploy its stack, and run this again with --at %s",
			replaced, volume.ExactTime(plan.Point.Time))
	}
	for _, name := range []string{replaced, dumped} {
		j := r.jobOf[name]
		if j == nil || j.Load == nil {
			continue
		}
		loader := &job{Policy: j.Policy, service: svc, slot: slot}
		loader.Check = nil // A check that fails must not keep a person from the data.
		return loader, nil
	}
	return nil, errkind.Conflict(`its backup is a dump, and no command is set to load it: add "load: [PROGRAM, ARG...]" beside "dump" in the backup setting of %s, `+
		`deploy, and run this again with --at %s. The program must read the dump from standard input, and fail at the first error`, dumped, volume.ExactTime(plan.Point.Time))
}

// writerOf returns the service that a volume is backed up with, or else one that keeps running and writes to it, and its slot. It may return nil.
func (r *restoration) writerOf(tx store.ReadTx, name string) (*store.Service, uint64) {
	if j := r.jobOf[name]; j != nil && j.service != nil {
		return j.service, max(1, j.slot)
	}
	catalog := volumes.Open(tx, nil)
	for _, cp := range catalog.Data(name) {
		for _, svc := range catalog.Users(cp) {
			for _, slot := range cp.Users[svc.Name] {
				if !slices.Contains(writableVolumes(catalog, svc, slot), name) {
					continue
				}
				if svc.Spec.Mode.ReplicatedJob == nil && svc.Spec.Mode.GlobalJob == nil {
					return svc, slot
				}
			}
		}
	}
	return nil, 0
}

// writableVolumes returns all in which a slot of a service can keep data.
func writableVolumes(catalog *volumes.Catalog, svc *store.Service, slot uint64) (names []string) {
	for _, need := range volumes.Needs(svc.Spec, svc.Id, slot) {
		if need.Writes {
			names = append(names, need.Name)
		}
	}
	for _, cp := range catalog.Unnamed(svc.Spec) {
		if slices.Contains(cp.Users[svc.Name], slot) {
			names = append(names, cp.Name)
		}
	}
	for _, m := range svc.Spec.TaskTemplate.ContainerSpec.Mounts {
		isRemote := m.Type == mount.TypeCluster || m.Type == mount.TypeVolume && !volume.IsLocal(m)
		if isRemote && m.Source != "" && !m.ReadOnly {
			names = append(names, m.Source)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// prepareLoad returns the order to load the dump of a plan. Only the node finds out in which further volumes the database keeps data, so it
// is told of all, and with --together each gets an adoption for that case.
func (b *Backups) prepareLoad(r restoration, plan volume.Plan) (o order, err error) {
	var loader *job
	var further []string
	members := replacedMembers(plan)
	undecodable := b.Store.View(func(tx store.ReadTx) {
		loader, err = r.loaderOf(tx, plan)
		if err != nil || r.Only {
			return
		}
		catalog := volumes.Open(tx, nil)
		further = slices.DeleteFunc(writableVolumes(catalog, loader.service, loader.slot), func(name string) bool { return name == plan.Volumes[0] })
		for _, name := range further {
			isOtherDatabase := r.jobOf[name] != nil && r.jobOf[name].Dump != nil
			if r.Together && !isOtherDatabase && isReplaceable(catalog, name) && !r.belongsToSource(tx, name) {
				members = append(members, volume.Member{Name: name})
			}
		}
	})
	if err := cmp.Or(undecodable, err); err != nil {
		return o, err
	}
	o.to, o.adoptions, err = b.destination(r, members)
	if err != nil {
		return o, err
	}
	dumped := &backuppb.RestoredVolume{Name: plan.Volumes[0], KeepAs: cmp.Or(r.As, o.spareOf(plan.Volumes[0]))}
	o.request = &backuppb.RestoreRequest{Volumes: []*backuppb.RestoredVolume{dumped}}
	for _, name := range further {
		o.request.Volumes = append(o.request.Volumes, &backuppb.RestoredVolume{Name: name, KeepAs: o.spareOf(name)})
	}
	undecodable = b.Store.View(func(tx store.ReadTx) {
		o.request.Rehearsal, err = rehearsal(tx, loader, tx.Node(o.to.NodeID), *plan.Point)
	})
	if err == nil && dumped.KeepAs == "" {
		err = errkind.Conflict("%s is outside the project, so Skein does not replace it: restore it with --as", dumped.Name)
	}
	return o, cmp.Or(undecodable, err)
}

// isReplaceable reports whether a name is that of a local volume or a project folder with data.
func isReplaceable(catalog *volumes.Catalog, name string) bool {
	data := catalog.Data(name)
	return len(data) > 0 && (data[0].Kind != volume.Bind || catalog.IsFolder(name))
}

// yieldToLoad changes the plan for further volumes of a database, after its dump was loaded or has failed to. Files from another backup would
// fit neither the loaded database nor the one that has stayed.
func (r *restoration) yieldToLoad(plan *volume.Plan, load backup.Outcome) {
	dumped := load.Subjects[0]
	isReplaced := func(name string) bool { return slices.Contains(load.Subjects, name) }
	left := slices.DeleteFunc(slices.Clone(plan.Volumes), isReplaced)
	svc := r.serviceOf(load.Subjects)
	isOfSameService := svc != nil && svc == r.serviceOf(plan.Volumes)
	switch {
	case r.Only || plan.Skipped != "":
	case load.Failed && isOfSameService && r.found.InOrder(dumped):
		plan.Refusal = fmt.Sprintf("it was left as it is, because the dump of %s was not loaded: to restore it all the same, name it", dumped)
	case len(left) == 0:
		plan.Refusal = ""
		plan.Skipped = "it was made anew with the dump of " + dumped
	case len(left) < len(plan.Volumes):
		plan.Volumes = left
		plan.Refusal = fmt.Sprintf("it was saved with a volume that the dump of %s has replaced: name it, and add --only", dumped)
	}
}
