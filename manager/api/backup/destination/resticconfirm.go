package destination

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
)

// SaveTreeIf is SaveTree for files that may change while restic reads them. The snapshot gets its name only once confirm has returned nil,
// and is forgotten otherwise. What a killed call leaves is no backup, and goes with the next call of the same series.
func (r *Restic) SaveTreeIf(ctx context.Context, name, dir, top, series string, confirm func() error) (int64, error) {
	prefix := fmt.Sprintf("unconfirmed-%.8x-", sha256.Sum256([]byte(series)))
	provisional := prefix + rand.Text()
	if err := r.removePrefixed(ctx, prefix); err != nil {
		return 0, err
	}
	added, err := r.SaveTree(ctx, provisional, dir, top)
	err = cmp.Or(confirm(), err) // A change is also the better explanation of a file that restic could not read.
	if err == nil {
		err = r.rename(ctx, provisional, name)
	}
	if err != nil {
		return 0, errors.Join(err, r.Remove(ctx, provisional))
	}
	return added, nil
}

func (r *Restic) removePrefixed(ctx context.Context, prefix string) error {
	files, err := r.List(ctx, prefix)
	for _, f := range files {
		err = errors.Join(err, r.Remove(ctx, f.Name))
	}
	return err
}

func (r *Restic) rename(ctx context.Context, from, to string) error {
	retag := call{args: []string{"tag", "--host", resticHost, "--tag", from, "--set", to}, lock: exclusiveLock, cached: true}
	if err := r.runLocking(ctx, retag); err != nil {
		return err
	}
	// Restic also exits with 0 if it has changed nothing.
	ids, err := r.snapshots(ctx)
	if err == nil && len(ids[to]) == 0 {
		return fmt.Errorf("restic has not given the tag %s to %s: check that the repository can be written to", to, r.Path(from))
	}
	return err
}
