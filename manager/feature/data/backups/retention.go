package backups

import (
	"context"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/store"
)

// pruneEvery is how often a repository of restic is made to free space, which reads all of its index.
const pruneEvery = 24 * time.Hour

// expired returns the backups that keep does not cover; list has those of one volume, the oldest first. The newest of each node always
// stays, and so do those that were last proven.
func expired(list []backup.Backup, keep backup.Keep, proven []string, now time.Time) (files []string) {
	newer := map[string]int{}
	for _, b := range slices.Backward(list) {
		covered := newer[b.Host] < max(1, keep.Count) || now.Sub(b.Time) < keep.Age
		if !covered && !slices.Contains(proven, b.File) {
			files = append(files, b.File)
		}
		newer[b.Host]++
	}
	return files
}

// expire is called after a good backup only. It leaves alone what other clusters have put there.
func (s *saver) expire(ctx context.Context) error {
	var old []string
	for i, p := range s.job.policies {
		var st state
		if err := s.Store.View(func(tx store.ReadTx) { st = states.Get(tx, s.job.keys()[i]).Value }); err != nil {
			return err
		}
		list, err := s.list(ctx, backup.Name{Kind: s.job.kind(), Subject: p.Volume}.Prefix())
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(list, func(b backup.Backup) bool { return b.Cluster != s.cluster })
		gone := expired(list, p.Keep, st.Proven, time.Now())
		old = append(old, gone...)
		if oldest := slices.IndexFunc(list, func(b backup.Backup) bool { return !slices.Contains(gone, b.File) }); oldest >= 0 {
			old = append(old, s.unneededImages(st, list[oldest].Time)...)
		}
	}
	if err := s.remove(ctx, old); err != nil || len(old) == 0 || s.restic == nil {
		return err
	}
	s.mu.Lock()
	due := time.Since(s.pruned[s.Name]) >= pruneEvery
	if due {
		s.pruned[s.Name] = time.Now()
	}
	s.mu.Unlock()
	if !due {
		return nil
	}
	return s.restic.Prune(ctx)
}

// unneededImages returns those that no state from a time on needs. An image is noted in the run of a state, shortly before that is saved.
func (s *saver) unneededImages(st state, oldest time.Time) (files []string) {
	for digest, needed := range st.Images {
		if needed.Before(oldest.Add(-runLimit)) {
			files = append(files, s.file(backup.Name{Kind: backup.Image, Subject: digest, Cluster: s.cluster}))
		}
	}
	return files
}
