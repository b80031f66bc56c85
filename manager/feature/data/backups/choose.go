package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"skein/manager/api/backup"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// selected returns the jobs that a request names. With whole, a volume brings the others of its job along. A volume that no service has a
// policy for, as after its stack was removed, gets a job without a target.
func (b *Backups) selected(sel backup.Selection, whole bool) (list []*job, err error) {
	if len(slices.DeleteFunc([]bool{len(sel.Volumes) > 0, sel.Stack != "", sel.All}, func(set bool) bool { return !set })) != 1 {
		return nil, errkind.Invalid("name volumes, a stack, or all")
	}
	err = b.Store.View(func(tx store.ReadTx) {
		left := slices.Clone(sel.Volumes)
		for _, j := range jobs(tx) {
			named := slices.DeleteFunc(slices.Clone(j.policies), func(p backup.Policy) bool { return j.service == nil || !slices.Contains(left, p.Volume) })
			left = slices.DeleteFunc(left, func(name string) bool { return j.service != nil && slices.Contains(j.volumes(), name) })
			if len(named) > 0 && !whole {
				j.policies = named
			}
			if len(named) > 0 || sel.All || sel.Stack != "" && j.stack() == sel.Stack {
				list = append(list, j)
			}
		}
		if sel.Stack != "" && len(list) == 0 {
			for _, cp := range volumes.Open(tx, nil).All() {
				if cp.Stack == sel.Stack {
					left = append(left, cp.Name)
				}
			}
		}
		slices.Sort(left)
		for _, name := range slices.Compact(left) {
			p := backup.DefaultPolicy(name)
			list = append(list, &job{Policy: p, policies: []backup.Policy{p}})
		}
	})
	if err == nil && len(list) == 0 {
		err = errkind.NotFound(`nothing there has backups: see "skein backup status", or name volumes of "skein backup ls"`)
	}
	return list, err
}

// shelves returns the targets that a request looks in, and the cluster whose backups count.
func (b *Backups) shelves(sel backup.Selection) (list []shelf, cluster string, err error) {
	undecodable := b.Store.View(func(tx store.ReadTx) {
		cluster = cmp.Or(sel.Cluster, tx.Cluster().GetId())
		names := []string{sel.Target}
		if sel.Target == "" {
			names = targets.Names(tx, "")
		}
		for _, name := range names {
			var t *target
			if t, err = findTarget(tx, name); err != nil {
				return
			}
			list = append(list, b.open(t))
		}
	})
	return list, cluster, cmp.Or(undecodable, err)
}

// ofVolume lists the archives and dumps of a volume, the oldest first.
func (s shelf) ofVolume(ctx context.Context, name string) ([]backup.Backup, error) {
	var all []backup.Backup
	for _, kind := range []backup.Kind{backup.Volume, backup.Dump} {
		list, err := s.list(ctx, backup.Name{Kind: kind, Subject: name}.Prefix())
		if err != nil {
			return nil, err
		}
		all = append(all, list...)
	}
	slices.SortFunc(all, func(a, b backup.Backup) int { return backup.Compare(a.Name, b.Name) })
	return all, nil
}

// listBackups answers with what the targets have.
func (b *Backups) listBackups(ctx context.Context, r feature.Request) ([]backup.Backup, error) {
	shelves, _, err := b.shelves(backup.Selection{Target: r.Query.Get("target")})
	all := []backup.Backup{}
	for _, s := range shelves {
		var list []backup.Backup
		var failed error
		if name := r.Query.Get("volume"); name != "" {
			list, failed = s.ofVolume(ctx, name)
		} else {
			list, failed = s.list(ctx, "")
		}
		all, err = append(all, list...), errors.Join(err, failed)
	}
	slices.SortFunc(all, func(a, b backup.Backup) int { return backup.Compare(b.Name, a.Name) })
	return all, err
}

// chosen are backups of one moment, one for each volume of a job.
type chosen struct {
	shelf
	backups []backup.Backup
}

func (c chosen) files() (files []string) {
	for _, b := range c.backups {
		files = append(files, b.File)
	}
	return files
}

func (c chosen) String() string {
	b := c.backups[0]
	return "the backup of " + b.Time.UTC().Format(time.RFC3339) + " in " + b.Target
}

// choose finds the newest moment that a request allows and of which a target has all volumes of a job.
func (b *Backups) choose(ctx context.Context, j *job, sel backup.Selection) (best chosen, _ error) {
	sel.Target = cmp.Or(sel.Target, j.To)
	shelves, cluster, err := b.shelves(sel)
	if err != nil {
		return best, err
	}
	for _, s := range shelves {
		var lists [][]backup.Backup
		for _, name := range j.volumes() {
			list, err := s.ofVolume(ctx, name)
			if err != nil {
				return best, err
			}
			lists = append(lists, slices.DeleteFunc(list, func(b backup.Backup) bool {
				return b.Cluster != cluster || !sel.At.IsZero() && b.Time.After(sel.At) || sel.From != "" && b.Host != backup.ShortHost(sel.From)
			}))
		}
		if set := newestSet(lists); set != nil && (best.backups == nil || set[0].Time.After(best.backups[0].Time)) {
			best = chosen{s, set}
		}
	}
	if best.backups == nil {
		return best, errkind.NotFound(`there is no such backup of %s: see "skein backup ls"`, strings.Join(j.volumes(), " together with "))
	}
	return best, nil
}

func newestSet(lists [][]backup.Backup) []backup.Backup {
	for _, first := range slices.Backward(lists[0]) {
		var set []backup.Backup
		for _, list := range lists {
			if i := slices.IndexFunc(list, func(b backup.Backup) bool { return b.Time.Equal(first.Time) && b.Host == first.Host }); i >= 0 {
				set = append(set, list[i])
			}
		}
		if len(set) == len(lists) {
			return set
		}
	}
	return nil
}

func outcome(subjects []string, done string, err error) backup.Outcome {
	if err != nil {
		return backup.Outcome{Subjects: subjects, Message: err.Error(), Failed: true}
	}
	return backup.Outcome{Subjects: subjects, Message: done}
}
