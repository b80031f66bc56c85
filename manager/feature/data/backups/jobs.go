package backups

import (
	"cmp"
	"slices"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// job is what is saved in one run: volumes of a service that have the same target and times, one dump, or the cluster's state.
type job struct {
	backup.Policy                 // of the first volume
	policies      []backup.Policy // of all
	service       *store.Service  // nil for the state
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
	services := slices.DeleteFunc(slices.Clone(tx.Services()), func(s *store.Service) bool { return !volume.HasSettings(s.Spec.Labels, backup.Label) })
	slices.SortFunc(services, func(a, b *store.Service) int {
		return cmp.Or(cmp.Compare(a.Meta.GetCreated(), b.Meta.GetCreated()), cmp.Compare(a.Id, b.Id))
	})
	taken := map[string]bool{}
	for _, svc := range services {
		policies, _ := backup.Policies(svc.Spec.Labels) // checked when they were set
		first := len(list)
		for _, p := range policies {
			if taken[p.Volume] {
				continue
			}
			taken[p.Volume] = true
			i := slices.IndexFunc(list[first:], func(j *job) bool {
				return j.Dump == nil && p.Dump == nil && j.To == p.To && j.Schedule == p.Schedule && j.Timezone == p.Timezone
			})
			if i < 0 {
				list = append(list, &job{p, []backup.Policy{p}, svc})
			} else {
				list[first+i].add(p)
			}
		}
	}
	for _, t := range targets.List(tx, "") {
		keep, _ := backup.ParseKeep(t.Value.Keep)
		p := backup.Policy{Volume: stateSubject, To: t.Name, Schedule: t.Value.Schedule, Keep: keep}
		list = append(list, &job{p, []backup.Policy{p}, nil})
	}
	return list
}

// add takes a further volume. The volumes are paused and verified together, so any may say how.
func (j *job) add(p backup.Policy) {
	j.policies = append(j.policies, p)
	j.Freeze, j.CheckTimeout, j.Verify = max(j.Freeze, p.Freeze), max(j.CheckTimeout, p.CheckTimeout), cmp.Or(j.Verify, p.Verify)
	if j.Check == nil {
		j.Check = p.Check
	}
}
