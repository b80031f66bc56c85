// Package stores checks that the managers of a development cluster have the same state. The API cannot show that, because the leader
// answers for all. So each store is rebuilt from a copy of its manager's snapshot and log, as a restart would do.
package stores

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"skein/cmd/dev"
	"skein/manager/consensus"
	"skein/manager/consensus/keyring"
	"skein/manager/store"
	"skein/runtime/backoff"
)

// settleTime is how long the managers may take to have logs of the same length.
const settleTime = time.Minute

var (
	errDiverged  = errors.New("the managers' stores differ")
	errUnsettled = errors.New("the managers' logs end at different places")
)

// digest is a manager's store at the end of its log.
type digest struct {
	manager     string
	index, term uint64
	hash        [sha256.Size]byte
}

func (d digest) String() string {
	return fmt.Sprintf("%s has %.8x at index %d in term %d", d.manager, d.hash, d.index, d.term)
}

// Compare returns an index at which the stores of all the managers have the same hash, or else an error. The managers keep running.
func Compare(ctx context.Context, managers []*dev.Node) (index uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	for {
		index, err = compareOnce(managers)
		if err == nil || errors.Is(err, errDiverged) {
			return index, err
		}
		if ctx.Err() != nil {
			return 0, fmt.Errorf("the managers' stores could not be compared: %w", err)
		}
		backoff.Sleep(ctx, 200*time.Millisecond) // A write may have come between two copies, or torn one.
	}
}

func compareOnce(managers []*dev.Node) (index uint64, _ error) {
	copies, err := os.MkdirTemp("", "skein-stores-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(copies)
	// All are copied before any is read, to leave little time for a write in between.
	for _, manager := range managers {
		if err := copyState(filepath.Join(copies, manager.Name), filepath.Join(manager.StateDir, "cluster")); err != nil {
			return 0, fmt.Errorf("copy the state of %s: %w", manager.Name, err)
		}
	}
	var digests []digest
	for _, manager := range managers {
		d, err := readDigest(manager.Name, filepath.Join(copies, manager.Name))
		if err != nil {
			return 0, fmt.Errorf("read the state of %s: %w", manager.Name, err)
		}
		digests = append(digests, d)
	}
	return commonIndex(digests)
}

// copyState is needed because a running manager holds a lock on its log.
func copyState(to, from string) error {
	const snapshots = "raft/snapshots"
	if err := os.CopyFS(filepath.Join(to, snapshots), os.DirFS(filepath.Join(from, snapshots))); err != nil {
		return err
	}
	for _, name := range []string{"raft/raft.db", keyring.Path(".")} {
		content, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(to, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func readDigest(manager, dir string) (digest, error) {
	keys, err := keyring.Open(dir)
	if err != nil {
		return digest{}, err
	}
	rebuilt := store.New(nil)
	// Damage needs no check of its own. Either an older snapshot makes up for it, or the log ends before those of the others.
	extent, err := consensus.AtRest{Dir: filepath.Join(dir, "raft"), Cipher: keys}.Load(rebuilt)
	if err != nil {
		return digest{}, err
	}
	return digest{manager: manager, index: extent.Last, term: extent.Term, hash: rebuilt.Hash()}, nil
}

func commonIndex(digests []digest) (uint64, error) {
	if len(digests) == 0 {
		return 0, errors.New("no manager is left")
	}
	first := digests[0]
	for _, other := range digests[1:] {
		if other.index != first.index || other.term != first.term {
			return 0, fmt.Errorf("%w: %v, and %v", errUnsettled, first, other)
		}
		if other.hash != first.hash {
			return 0, fmt.Errorf("%w: %v, and %v", errDiverged, first, other)
		}
	}
	return first.index, nil
}
