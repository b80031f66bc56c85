package backups

import (
	"context"
	"fmt"
	"slices"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes/history"
)

// This file tells users of the backups that stay because the next one has shrunk sharply. Retention finds them anew in the target each
// time. The state only repeats its last result, for statuses and alerts, which ask no target.

// measureDumps fills in the sizes of the dumps of some volumes, where the target's list has none.
func (s openTarget) measureDumps(ctx context.Context, points history.History, names []string) error {
	if s.restic == nil {
		return nil
	}

	var dumps []*volume.Member
	var files []string
	for _, p := range points {
		if p.Kind == volume.DumpPoint && p.Target == s.Name && p.Has(names...) {
			dumps = append(dumps, &p.Members[0])
			files = append(files, p.Members[0].File)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, stallLimit)
	defer cancel()
	sizes, err := s.restic.Sizes(ctx, files)
	if err != nil {
		return fmt.Errorf("target %s: %w", s.Name, err)
	}
	for _, dump := range dumps {
		if size, isKnown := sizes[dump.File]; isKnown {
			dump.Stored = size
		}
	}
	return nil
}

func shrinksOf(points history.History, j *job) (list []backup.Shrink) {
	for _, s := range points.Shrinks(j.volumes()...) {
		if s.Before.Target != j.To {
			continue
		}

		was, is := s.Sizes()
		list = append(list, backup.Shrink{
			Volume: mainMember(s.Before).Name, Dump: s.Before.Kind == volume.DumpPoint,
			Time: s.Before.Time, Files: s.Before.Files(), Size: was, NextSize: is,
		})
	}
	return list
}

// mainMember returns the volume by which a backup is named. Anonymous ones come and go, so it prefers any other.
func mainMember(p volume.Point) volume.Member {
	isNamed := func(m volume.Member) bool { return !volume.IsUnnamedName(m.Name) }
	return p.Members[max(0, slices.IndexFunc(p.Members, isNamed))]
}

// settleShrinks drops those from a job's state that a verification has just settled. It adds none, and leaves later ones alone: a
// verification does not wait for the target's turn, so a backup may have been made since its survey.
func (b *Backups) settleShrinks(ctx context.Context, j *job, found survey, verified volume.Point, how volume.Proof) error {
	points := slices.Clone(found.History)
	for i, p := range points {
		if p.IsBackup() && p.Target == verified.Target && slices.Equal(p.Files(), verified.Files()) {
			points[i].Verified = how
		}
	}

	open := shrinksOf(points, j)
	settled := slices.DeleteFunc(shrinksOf(found.History, j), func(s backup.Shrink) bool { return slices.ContainsFunc(open, s.IsSame) })
	if len(settled) == 0 {
		return nil
	}
	return b.update(ctx, j, func(st *state) {
		st.Shrinks = slices.DeleteFunc(st.Shrinks, func(s backup.Shrink) bool { return slices.ContainsFunc(settled, s.IsSame) })
	})
}

// addShrinks marks the backups in a list that stay as the last before a shrink.
func addShrinks(tx store.ReadTx, list []backup.Backup) {
	for _, key := range states.Names(tx, "") {
		// The status of its volume names a document that does not decode.
		_ = store.Try(func() {
			for _, s := range states.Get(tx, key).Value.Shrinks {
				for i, b := range list {
					if slices.Contains(s.Files, b.File) {
						list[i].Shrink = &s
					}
				}
			}
		})
	}
}
