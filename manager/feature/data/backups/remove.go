package backups

import (
	"context"
	"fmt"
	"io"
	"slices"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/history"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// removeBackup deletes the one backup that a person names, with the volumes that were saved together with it.
func (b *Backups) removeBackup(ctx context.Context, _ feature.Request, sel backup.Selection) ([]backup.Outcome, error) {
	if len(sel.Volumes) != 1 || sel.At.IsZero() {
		return nil, errkind.Invalid(`name one volume, and the time of its backup with --at: see "skein backup ls"`)
	}
	if sel.Cluster != "" {
		return nil, errkind.Invalid("a cluster removes only its own backups")
	}
	list, err := b.selectedJobs(sel)
	if err != nil {
		return nil, err
	}
	j := list[0]

	found, point, err := b.newestBackup(ctx, j, sel.Volumes, sel, false)
	if err != nil {
		return nil, err
	}
	if !point.Time.Equal(sel.At) {
		return nil, errkind.NotFound(`volume %s has no backup of exactly %s: take the time from "skein backup ls %s"`,
			sel.Volumes[0], volume.ExactTime(sel.At), shellquote.Word(sel.Volumes[0]))
	}

	err = b.removeInTurn(ctx, j, found.opened[point.Target], point)
	return []backup.Outcome{outcome(point.Names(), "removed "+point.String(), err)}, nil
}

func (b *Backups) removeInTurn(ctx context.Context, j *job, target openTarget, point volume.Point) error {
	done, err := b.turn(ctx, target.Name)
	if err != nil {
		return err
	}
	defer done()

	s := &saver{Backups: b, openTarget: target, job: j}
	var isHeld bool
	err = b.Store.View(func(tx store.ReadTx) {
		s.cluster = tx.Cluster().GetId()
		isHeld = target.held(tx)
	})
	if err != nil {
		return err
	}
	if isHeld {
		return errkind.Conflict("backups in %s are on hold: %s", target.Name, feature.HeldAdvice)
	}

	files, points, err := s.listPoints(ctx, point.Names())
	if err != nil {
		return err
	}

	// The mark comes first. Without it, the backup before this one would be the last before the shrink, and stay in its place.
	for _, shrink := range points.Shrinks(point.Names()...) {
		if slices.Equal(shrink.Before.Files(), point.Files()) {
			if err := s.markAccepted(ctx, shrink.Before, files); err != nil {
				return err
			}
		}
	}
	if err := s.remove(ctx, append(marksOf(history.History{point}, files, s.cluster), point.Files()...)); err != nil {
		return err
	}

	if j.To != target.Name {
		return nil // The target has no state for this volume.
	}
	if _, points, err = s.listPoints(ctx, j.volumes()); err != nil {
		return fmt.Errorf("the backup is removed, but its status stays until the next backup: %w", err)
	}
	return b.update(ctx, j, func(st *state) { st.Shrinks = shrinksOf(points, j) })
}

// markAccepted notes in the target that a person has given up the last backup before a shrink.
func (s *saver) markAccepted(ctx context.Context, removed volume.Point, files []backup.Backup) error {
	mark := nameOf(mainMember(removed))
	mark.Kind = backup.Accepted
	if slices.ContainsFunc(files, func(f backup.Backup) bool { return f.File == s.file(mark) }) {
		return nil // An earlier attempt has got this far.
	}

	_, err := s.put(ctx, mark, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "A user has removed %s, and so accepted the size of the next one.\n", removed)
		return err
	})
	return err
}
