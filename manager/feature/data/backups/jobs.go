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
	slot          uint64          // for which the names of the volumes were filled in; 0: they are no templates
	// takesAnonymous is set if a volume has settings of its own. Its snapshots then include all anonymous volumes of its tasks.
	takesAnonymous bool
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
		keys = append(keys, j.To+"/"+backup.EscapeSubject(name))
	}
	return keys
}

// jobs lists those of volumes, and then those of the state.
func jobs(tx store.ReadTx) []*job {
	list := readPolicies(tx).jobs().list
	for _, t := range targets.List(tx, "") {
		keep, _ := backup.ParseKeep(t.Value.Keep)
		p := backup.Policy{Volume: stateSubject, To: t.Name, Schedule: t.Value.Schedule, Keep: keep}
		list = append(list, &job{Policy: p, policies: []backup.Policy{p}})
	}
	return list
}

// jobList gathers volumes into jobs.
type jobList struct {
	list      []*job
	byService map[string][]*job // by id
	saved     map[string]bool   // by volume
}

// jobs returns those of volumes. Data that no service uses has none: it does not change, so its backups stay as they are.
func (ps *policies) jobs() *jobList {
	candidates := ps.labelled
	if len(ps.left) > 0 || len(StackDefaults.Names(ps.tx, "")) > 0 {
		candidates = slices.Concat(candidates, ps.dataInUse())
	}
	l := &jobList{byService: map[string][]*job{}, saved: map[string]bool{}}
	for _, m := range candidates {
		if p, from := ps.of(m); p.To != "" && !l.saves(m) {
			l.add(m, p, from)
		}
	}
	return l
}

// saves reports whether a job backs a volume up.
func (l *jobList) saves(m mounted) bool {
	takesAlong := func(j *job) bool { return j.takesAnonymous && (j.slot == 0 || j.slot == m.slot) }
	return l.saved[m.name] || m.kind == volume.Unnamed && slices.ContainsFunc(l.byService[m.service.Id], takesAlong)
}

func (l *jobList) add(m mounted, p backup.Policy, from origin) {
	l.saved[m.name] = true
	own := &job{Policy: p, policies: []backup.Policy{p}, service: m.service, slot: m.slot, takesAnonymous: from != fromStack && p.Dump == nil}
	others := l.byService[m.service.Id]
	// The first slot's anonymous volumes go with the volumes that all slots share, unless it has named ones of its own.
	if m.kind == volume.Unnamed && m.slot == 1 && !slices.ContainsFunc(others, own.isSavedWith) {
		own.slot = 0
	}
	if i := slices.IndexFunc(others, own.isSavedWith); i >= 0 {
		others[i].add(p)
		others[i].takesAnonymous = others[i].takesAnonymous || own.takesAnonymous
		return
	}
	l.list = append(l.list, own)
	l.byService[m.service.Id] = append(others, own)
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
