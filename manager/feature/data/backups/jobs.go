package backups

import (
	"cmp"
	"maps"
	"slices"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// job is what is saved in one run: volumes of a service that have the same target and times, one dump, or the cluster's state.
type job struct {
	backup.Policy                 // of the first volume
	policies      []backup.Policy // of all
	service       *store.Service  // nil for the state
	slot          uint64          // for which the names of the volumes were filled in; 0: they are no templates
}

// stateSubject stands for the cluster's state where volumes are named.
const stateSubject = "cluster"

// isState is false for a volume without a policy, which has no service either.
func (j *job) isState() bool { return j.service == nil && j.To != "" }

func (j *job) kind() backup.Kind {
	if j.service == nil {
		return backup.Cluster
	}
	return j.Kind()
}

func (j *job) volumes() (names []string) {
	for _, p := range j.policies {
		names = append(names, p.Volume)
	}
	return names
}

func (j *job) stack() string {
	if j.service == nil {
		return ""
	}
	return j.service.Spec.Labels[api.StackLabel]
}

// keys name the job's documents. Each volume has one, so that it keeps its history when the job's others change.
func (j *job) keys() (keys []string) {
	if j.service == nil {
		return []string{j.To + "/"}
	}
	for _, name := range j.volumes() {
		keys = append(keys, j.To+"/"+name)
	}
	return keys
}

// jobs lists those of volumes, and then those of the state. Where services disagree about a volume, the oldest counts.
func jobs(tx store.ReadTx) (list []*job) {
	services := slices.DeleteFunc(slices.Clone(tx.Services()), func(s *store.Service) bool { return !setting.HasGroup(s.Spec.Labels, backup.Label) })
	slices.SortFunc(services, func(a, b *store.Service) int {
		return cmp.Or(cmp.Compare(a.Meta.GetCreated(), b.Meta.GetCreated()), cmp.Compare(a.Id, b.Id))
	})
	taken := map[string]bool{}
	for _, svc := range services {
		policies, _ := backup.Policies(svc.Spec.Labels) // checked when they were set
		first := len(list)
		for _, p := range policies {
			for _, own := range jobsOfPolicy(tx, svc, p) {
				if taken[own.Volume] {
					continue
				}
				taken[own.Volume] = true
				if i := slices.IndexFunc(list[first:], own.isSavedWith); i >= 0 {
					list[first+i].add(own.Policy)
				} else {
					list = append(list, own)
				}
			}
		}
	}
	for _, t := range targets.List(tx, "") {
		keep, _ := backup.ParseKeep(t.Value.Keep)
		p := backup.Policy{Volume: stateSubject, To: t.Name, Schedule: t.Value.Schedule, Keep: keep}
		list = append(list, &job{Policy: p, policies: []backup.Policy{p}})
	}
	return list
}

// jobsOfPolicy returns the job for the volume of a policy, or one for each slot if its name is a template.
func jobsOfPolicy(tx store.ReadTx, svc *store.Service, p backup.Policy) []*job {
	if !volume.IsTemplate(p.Volume) {
		return []*job{{Policy: p, policies: []backup.Policy{p}, service: svc}}
	}
	nameFor := func(slot uint64) string {
		task := api.TemplateTask{Slot: slot, ServiceID: svc.Id, ServiceName: svc.Name, ServiceLabels: svc.Spec.Labels}
		name, _ := api.ExpandTemplate(p.Volume, task.Values(), nil) // The node reports a bad template.
		return name
	}
	slots := map[uint64]bool{}
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		slots[t.Slot()] = true
		return true
	})
	// A slot that was scaled away still has its data. A name that repeats ends the search, which a template could make endless.
	catalog := volumes.Open(tx, nil)
	seen := map[string]bool{}
	for slot := uint64(1); !seen[nameFor(slot)] && len(catalog.Data(nameFor(slot))) > 0; slot++ {
		seen[nameFor(slot)] = true
		slots[slot] = true
	}
	var list []*job
	for _, slot := range slices.Sorted(maps.Keys(slots)) {
		own := p
		own.Volume = nameFor(slot)
		if own.Volume != "" {
			list = append(list, &job{Policy: own, policies: []backup.Policy{own}, service: svc, slot: slot})
		}
	}
	return list
}

// isSavedWith reports whether two jobs of one service make one snapshot.
func (j *job) isSavedWith(other *job) bool {
	if j.Dump != nil || other.Dump != nil {
		return false
	}
	sameTimes := j.Schedule == other.Schedule && j.Timezone == other.Timezone
	return sameTimes && j.To == other.To && j.slot == other.slot
}

// add takes a further volume. The volumes are paused and verified together, so any may say how.
func (j *job) add(p backup.Policy) {
	j.policies = append(j.policies, p)
	j.Freeze = max(j.Freeze, p.Freeze)
	j.CheckTimeout = max(j.CheckTimeout, p.CheckTimeout)
	j.Verify = cmp.Or(j.Verify, p.Verify)
	if j.Check == nil {
		j.Check = p.Check
	}
}
