package backups

import (
	"context"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes/history"
)

// pruneEvery is how often a repository of restic is made to free space, which reads all of its index.
const pruneEvery = 24 * time.Hour

// leftovers are the backups of volumes that retention leaves in spite of the setting "keep".
type leftovers struct {
	isKnown bool // A target that could not be listed must not end an alert.
	spared  backup.Spared
	shrinks []backup.Shrink
}

// expire removes the backups that retention no longer covers. It is called only after a good run, which began at since, so failures never
// use up the last backups. It leaves alone what other clusters have put in the target.
func (s *saver) expire(ctx context.Context, since time.Time) (left leftovers, err error) {
	var old []string
	if s.job.isState() {
		old, err = s.expiredStates(ctx)
	} else {
		old, left, err = s.expiredBackups(ctx, since)
	}
	if err != nil {
		return left, err
	}
	if err := s.remove(ctx, old); err != nil {
		return left, err
	}
	// Removing a snapshot of restic frees no space until the repository is pruned.
	needsPrune := s.restic != nil && len(old) > 0
	if needsPrune && s.beginPrune() {
		return left, s.restic.Prune(ctx)
	}
	return left, nil
}

// beginPrune reports whether the target may be pruned now, and if so notes the time.
func (s *saver) beginPrune() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A restore takes no lock in the repository, and would fail where a prune has moved its data.
	if s.restores[s.Name] != 0 || time.Since(s.pruned[s.Name]) < pruneEvery {
		return false
	}
	s.pruned[s.Name] = time.Now()
	return true
}

// listPoints returns the target's files, and this cluster's backups among them. The dumps of the named volumes have their sizes.
func (s *saver) listPoints(ctx context.Context, names []string) ([]backup.Backup, history.History, error) {
	files, err := s.list(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	var proven map[string]volume.Proof
	if err := s.Store.View(func(tx store.ReadTx) { proven = provenFiles(tx) }); err != nil {
		return nil, nil, err
	}

	points := pointsInTarget(files, s.cluster, proven)
	return files, points, s.measureDumps(ctx, points, names)
}

// expiredBackups returns the files to remove for the job's volumes, and the backups that stay although they are too old.
func (s *saver) expiredBackups(ctx context.Context, since time.Time) (old []string, left leftovers, _ error) {
	files, points, err := s.listPoints(ctx, s.job.volumes())
	if err != nil {
		return nil, left, err
	}

	keep := map[string]backup.Keep{}
	for _, p := range s.job.policies {
		keep[p.Volume] = p.Keep
	}
	plan := points.PlanRetention(history.Keeping{Keep: keep, LastRun: since.Truncate(time.Millisecond), Now: time.Now()})

	// The marks go first. If the run ends in between, a mark without its backup would stay for ever.
	old = slices.Concat(marksOf(plan.Remove, files, s.cluster), spentAcceptances(points, files, s.cluster))
	for _, p := range plan.Remove {
		old = append(old, p.Files()...)
	}

	left = leftovers{isKnown: true, shrinks: shrinksOf(points, s.job)}
	for _, p := range plan.Spared {
		left.spared.Count++
		if p.Stored() >= 0 {
			left.spared.Size += p.Stored()
		} else {
			left.spared.Size += max(0, p.Size())
		}
	}
	return old, left, nil
}

// expiredStates returns the backups of the cluster's state that its setting does not cover, and the images that only they need.
func (s *saver) expiredStates(ctx context.Context) (old []string, _ error) {
	list, err := s.list(ctx, backup.Name{Kind: backup.Cluster}.Prefix())
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(b backup.Backup) bool { return b.Cluster != s.cluster })
	var oldestKept time.Time
	for i, b := range slices.Backward(list) {
		newer := len(list) - 1 - i
		countCovers := newer < max(1, s.job.Keep.Count) // The newest one stays under every setting.
		ageCovers := time.Since(b.Time) < s.job.Keep.Age
		if countCovers || ageCovers {
			oldestKept = b.Time
		} else {
			old = append(old, b.File)
		}
	}
	var st state
	if err := s.Store.View(func(tx store.ReadTx) { st = states.Get(tx, s.job.keys()[0]).Value }); err != nil {
		return nil, err
	}
	// The run that saves a state notes its images first, at most runLimit earlier. So no state that stays needs an image from before that.
	for digest, lastNeeded := range st.Images {
		if lastNeeded.Before(oldestKept.Add(-runLimit)) {
			old = append(old, s.file(backup.Name{Kind: backup.Image, Subject: digest, Cluster: s.cluster}))
		}
	}
	return old, nil
}
