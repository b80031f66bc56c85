package backups

import (
	"context"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/store"
	"skein/manager/volumes/history"
)

// pruneEvery is how often a repository of restic is made to free space, which reads all of its index.
const pruneEvery = 24 * time.Hour

// expire is called after a good run only, which began at since. It leaves alone what other clusters have put there.
func (s *saver) expire(ctx context.Context, since time.Time) (spared backup.Spared, err error) {
	var old []string
	if s.job.isState() {
		old, err = s.expiredStates(ctx)
	} else {
		old, spared, err = s.expiredBackups(ctx, since)
	}
	if err != nil {
		return spared, err
	}
	if err := s.remove(ctx, old); err != nil || len(old) == 0 || s.restic == nil {
		return spared, err
	}
	s.mu.Lock()
	// A restore takes no lock in the repository, and would fail where a prune has moved its data.
	due := time.Since(s.pruned[s.Name]) >= pruneEvery && s.restores[s.Name] == 0
	if due {
		s.pruned[s.Name] = time.Now()
	}
	s.mu.Unlock()
	if !due {
		return spared, nil
	}
	return spared, s.restic.Prune(ctx)
}

func (s *saver) expiredBackups(ctx context.Context, since time.Time) (old []string, spared backup.Spared, _ error) {
	files, err := s.list(ctx, "")
	if err != nil {
		return nil, spared, err
	}
	var proven map[string]bool
	if err := s.Store.View(func(tx store.ReadTx) { proven = provenFiles(tx) }); err != nil {
		return nil, spared, err
	}
	keep := map[string]backup.Keep{}
	for _, p := range s.job.policies {
		keep[p.Volume] = p.Keep
	}
	plan := pointsInTarget(files, s.cluster, proven).PlanRetention(history.Keeping{Keep: keep, LastRun: since.Truncate(time.Millisecond), Now: time.Now()})
	// The marks go first. If the run ends in between, a mark without its backup would stay for ever.
	old = marksOf(plan.Remove, files, s.cluster)
	for _, p := range plan.Remove {
		old = append(old, p.Files()...)
	}
	for _, p := range plan.Spared {
		spared.Count++
		if p.Stored() >= 0 {
			spared.Size += p.Stored()
		} else {
			spared.Size += max(0, p.Size())
		}
	}
	return old, spared, nil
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
		if newer < max(1, s.job.Keep.Count) || time.Since(b.Time) < s.job.Keep.Age {
			oldestKept = b.Time
		} else {
			old = append(old, b.File)
		}
	}
	var st state
	if err := s.Store.View(func(tx store.ReadTx) { st = states.Get(tx, s.job.keys()[0]).Value }); err != nil {
		return nil, err
	}
	// An image is noted in the run of a state, shortly before that is saved.
	for digest, needed := range st.Images {
		if needed.Before(oldestKept.Add(-runLimit)) {
			old = append(old, s.file(backup.Name{Kind: backup.Image, Subject: digest, Cluster: s.cluster}))
		}
	}
	return old, nil
}
