package backups

import (
	"context"
	"sync"
	"time"

	"skein/manager/api/backup/destination"
	"skein/manager/store"
)

// versioningTimeout keeps a bucket that hangs from holding up "skein doctor".
const versioningTimeout = 15 * time.Second

// versioningWarning asks the target's bucket, if it has one, whether removing a backup frees its space.
func (s openTarget) versioningWarning(ctx context.Context) (string, error) {
	bucket, isBucket := s.Folder.(destination.Bucket)
	if s.restic != nil {
		bucket, isBucket = s.restic.Bucket()
	}
	if !isBucket {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, versioningTimeout)
	defer cancel()
	return bucket.VersioningWarning(ctx)
}

// refreshWarnings asks all buckets again, stores what has changed, and returns the warnings by target. A bucket that does not answer is left out.
func (b *Backups) refreshWarnings(ctx context.Context) (map[string]string, error) {
	var all []target
	err := b.Store.View(func(tx store.ReadTx) {
		for _, doc := range targets.List(tx, "") {
			all = append(all, doc.Value)
		}
	})
	if err != nil {
		return nil, err
	}
	warnings := map[string]string{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, t := range all {
		asking.Go(func() {
			warning, err := b.open(&t).versioningWarning(ctx)
			if err != nil {
				return
			}
			if warning != t.Warning {
				b.storeWarning(ctx, &t, warning)
			}
			mu.Lock()
			defer mu.Unlock()
			warnings[t.Name] = warning
		})
	}
	asking.Wait()
	return warnings, nil
}

func (b *Backups) storeWarning(ctx context.Context, asked *target, warning string) {
	_, err := b.Store.Update(ctx, func(tx store.WriteTx) error {
		doc := targets.Get(tx, asked.Name)
		if doc.Value.URL != asked.URL { // it was removed or replaced meanwhile
			return nil
		}
		doc.Value.Warning = warning
		tx.Add(targets.Expect(asked.Name, doc.Version), targets.Put(asked.Name, doc.Value))
		return nil
	})
	if err != nil {
		b.Log.Warn("store the warning of a backup target", "target", asked.Name, "err", err)
	}
}
