package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/manager/volumes/history"
	"skein/runtime/errkind"
)

// glanceLimit is how long a request waits for a target whose backups it would only mention.
const glanceLimit = 5 * time.Second

// survey is all recovery points that could be found for one request.
type survey struct {
	history.History
	cluster  string
	opened   map[string]openTarget
	unlisted map[string]error // by target
	// ofOtherClusters is kept from the planner. It is empty if the request names a cluster.
	ofOtherClusters history.History
	// presentNames has the names of renamed volumes, by their former ones. Backups go by the present name, as their data does.
	presentNames map[string]string
}

// openTargets returns the targets that a request looks in, and the cluster whose backups count.
func (b *Backups) openTargets(sel backup.Selection) (list []openTarget, cluster string, err error) {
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

// survey lists the targets of a request side by side. It waits only briefly for those that are not needed.
func (b *Backups) survey(ctx context.Context, sel backup.Selection, needed func(target string) bool) (survey, error) {
	opened, cluster, err := b.openTargets(sel)
	if err != nil {
		return survey{}, err
	}
	files := make([][]backup.Backup, len(opened))
	failures := make([]error, len(opened))
	var listings sync.WaitGroup
	for i, s := range opened {
		limit := glanceLimit
		if needed(s.Name) {
			limit = stallLimit
		}
		listings.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			files[i], failures[i] = s.list(ctx, "")
		})
	}
	listings.Wait()

	found := survey{cluster: cluster, opened: map[string]openTarget{}, unlisted: map[string]error{}}
	var proven map[string]volume.Proof
	err = b.Store.View(func(tx store.ReadTx) {
		found.History = pointsOnNodes(tx, time.Now())
		proven = provenFiles(tx)
		found.presentNames = volumes.Open(tx, nil).PresentNames()
		usePresentPaths(tx, sel.Volumes, files...)
	})
	for i, s := range opened {
		found.opened[s.Name] = s
		found.History = append(found.History, found.withPresentNames(pointsInTarget(files[i], cluster, proven))...)
		if sel.Cluster == "" {
			found.ofOtherClusters = append(found.ofOtherClusters, pointsOfOtherClusters(files[i], cluster)...)
		}
		if failures[i] != nil {
			found.unlisted[s.Name] = failures[i]
		}
	}
	return found, err
}

func (s survey) withPresentNames(backups history.History) history.History {
	for _, p := range backups {
		for i, m := range p.Members {
			if present := s.presentNames[m.Name]; present != "" && !p.Has(present) {
				p.Members[i].Name = present
			}
		}
	}
	return backups
}

func everyTarget(string) bool { return true }

// gaps returns a sentence for each target whose backups the survey lacks.
func (s survey) gaps() (notes []string) {
	for _, name := range slices.Sorted(maps.Keys(s.unlisted)) {
		notes = append(notes, fmt.Sprintf("the backups in %s could not be listed: %v", name, s.unlisted[name]))
	}
	return notes
}

// failure returns why targets could not be listed, or nil if all could.
func (s survey) failure() (err error) {
	for _, name := range slices.Sorted(maps.Keys(s.unlisted)) {
		err = errors.Join(err, s.unlisted[name])
	}
	return err
}

// volumeHistory answers with the recovery points of a volume, the newest first.
func (b *Backups) volumeHistory(ctx context.Context, r feature.Request) (volume.History, error) {
	name := r.Query.Get("name")
	found, err := b.survey(ctx, backup.Selection{Volumes: []string{name}}, everyTarget)
	if err != nil {
		return volume.History{}, err
	}
	answer := volume.History{Points: slices.Concat(found.History, found.ofOtherClusters).Of(name), Gaps: found.gaps()}
	if len(answer.Points)+len(answer.Gaps) == 0 {
		return answer, errkind.NotFound(`no node and no target has a volume %.200q: see "skein volume ls --cluster" and "skein backup ls"`, name)
	}
	return answer, nil
}

// planVolume answers what a failover, a move or a removal would do. A target that hangs must not hold up a failover.
func (b *Backups) planVolume(ctx context.Context, _ feature.Request, r volume.PlanRequest) (plan volume.Plan, _ error) {
	err := b.Store.View(func(tx store.ReadTx) { plan = pointsOnNodes(tx, time.Now()).Plan(r) })
	if err == nil && r.Action == volume.Move && r.Node != "" {
		if refusal := b.CheckMove(ctx, r.Name, r.Node); refusal != nil {
			plan.Refusal = refusal.Error()
		}
	}
	if err != nil || plan.Loss == "" { // Backups matter only where something is lost.
		return plan, err
	}
	found, err := b.survey(ctx, backup.Selection{}, func(string) bool { return false })
	if err != nil {
		return plan, err
	}
	plan = found.Plan(r)
	plan.Notes = append(plan.Notes, found.gaps()...)
	return plan, nil
}

// listBackups answers with what the targets have.
func (b *Backups) listBackups(ctx context.Context, r feature.Request) ([]backup.Backup, error) {
	prefixes := []string{""}
	name := r.Query.Get("volume")
	isFolder := path.IsAbs(name) // Another cluster may have saved it under another path.
	if name != "" && !isFolder {
		prefixes = []string{backup.Name{Kind: backup.Volume, Subject: name}.Prefix(), backup.Name{Kind: backup.Dump, Subject: name}.Prefix()}
	}
	opened, _, err := b.openTargets(backup.Selection{Target: r.Query.Get("target")})
	all := []backup.Backup{}
	for _, s := range opened {
		for _, prefix := range prefixes {
			list, failed := s.list(ctx, prefix)
			if failed != nil {
				err = errors.Join(err, failed)
				break
			}
			all = append(all, list...)
		}
	}

	err = errors.Join(err, b.Store.View(func(tx store.ReadTx) {
		usePresentPaths(tx, []string{name}, all)
		addShrinks(tx, all)
	}))
	all = slices.DeleteFunc(all, func(b backup.Backup) bool {
		isMark := b.Kind == backup.Verified || b.Kind == backup.Accepted || b.Kind == backup.Folder
		return isMark || isFolder && backup.EscapeSubject(b.Subject) != backup.EscapeSubject(name)
	})
	slices.SortFunc(all, func(a, b backup.Backup) int { return backup.Compare(b.Name, a.Name) })
	return all, err
}
