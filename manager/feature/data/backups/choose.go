package backups

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/manager/volumes/history"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

var errNothingSelected = errkind.NotFound(`none of the selected volumes has backups: see "skein backup status", or name a volume from "skein backup ls"`)

func checkSelection(sel backup.Selection) error {
	ways := slices.DeleteFunc([]bool{len(sel.Volumes) > 0, sel.Stack != "", sel.All}, func(set bool) bool { return !set })
	if len(ways) != 1 {
		return errkind.Invalid("choose exactly one of: volume names, --stack or --all")
	}
	return nil
}

// selectedJobs returns the jobs that a request names. A volume that no service has a policy for, as after its stack was removed, gets a job
// without a target.
func (b *Backups) selectedJobs(sel backup.Selection) (list []*job, err error) {
	if err := checkSelection(sel); err != nil {
		return nil, err
	}
	err = b.Store.View(func(tx store.ReadTx) {
		withoutJob := slices.Clone(sel.Volumes)
		for _, j := range jobs(tx) {
			saves := func(name string) bool { return j.service != nil && slices.Contains(j.volumes(), name) }
			inStack := sel.Stack != "" && j.stack() == sel.Stack
			if sel.All || inStack || slices.ContainsFunc(sel.Volumes, saves) {
				list = append(list, j)
			}
			withoutJob = slices.DeleteFunc(withoutJob, saves)
		}
		if sel.Stack != "" && len(list) == 0 {
			catalog := volumes.Open(tx, nil)
			for _, cp := range catalog.All() {
				if catalog.StackOf(cp) == sel.Stack {
					withoutJob = append(withoutJob, cp.Name)
				}
			}
		}
		slices.Sort(withoutJob)
		for _, name := range slices.Compact(withoutJob) {
			p := backup.DefaultPolicy(name)
			list = append(list, &job{Policy: p, policies: []backup.Policy{p}})
		}
	})
	if err == nil && len(list) == 0 {
		err = errNothingSelected
	}
	return list, err
}

// allows reports whether a backup is of the time and the node that a request asks for.
func allows(sel backup.Selection, p volume.Point) bool {
	inTime := sel.At.IsZero() || !p.Time.After(sel.At)
	return inTime && (sel.From == "" || p.Node == backup.ShortHost(sel.From))
}

// newestBackup returns the newest backup of any of a job's volumes that a request allows. With whole it lacks no member.
func (b *Backups) newestBackup(ctx context.Context, j *job, names []string, sel backup.Selection, whole bool) (survey, volume.Point, error) {
	sel.Target = cmp.Or(sel.Target, j.To)
	found, err := b.survey(ctx, sel, everyTarget)
	if err := cmp.Or(err, found.failure()); err != nil {
		return found, volume.Point{}, err
	}
	newest, ok := found.Newest(names, history.Restore{Only: !whole, Allows: func(p volume.Point) bool { return allows(sel, p) }})
	if !ok {
		if others := found.passedOver(names, sel, nil); len(others) > 0 {
			return found, newest, errkind.NotFound("this cluster has made no such backup of %s, but another has: add %s", strings.Join(names, ", "), found.flagsFor(others[0]))
		}
		return found, newest, errkind.NotFound(`there is no such backup of %s: see "skein volume history %s"`, strings.Join(names, ", "), shellquote.Word(names[0]))
	}
	return found, newest, nil
}

// nameOf returns the name of a member's backup, which was read from a name in the first place.
func nameOf(m volume.Member) backup.Name {
	name, _ := backup.ParseName(m.File)
	return name
}

func outcome(subjects []string, done string, err error) backup.Outcome {
	if err != nil {
		return backup.Outcome{Subjects: subjects, Message: err.Error(), Failed: true}
	}
	return backup.Outcome{Subjects: subjects, Message: done}
}
