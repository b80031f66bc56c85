// This file recognises a damaged or incomplete image store before it is opened.

package image

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"skein/runtime/errkind"
)

// databaseLockWait is how long to wait for a database: a daemon that just ended may still hold it.
const databaseLockWait = 5 * time.Second

// errDatabaseInUse says that a database was still locked after LockWait.
var errDatabaseInUse = errkind.Precondition("another process has it open: stop the other daemon or use another state directory")

// checkDatabase returns an error of kind errdefs.ErrDataLoss if a database cannot be read, or is missing although there are files that it
// should know: they would be removed as leftovers, and the files of containers with them.
func checkDatabase(root string) error {
	snapshots := hasEntries(filepath.Join(root, "o", "snapshots"))
	for _, db := range []struct {
		name string
		used bool
	}{
		{"metadata.db", snapshots || hasEntries(filepath.Join(root, "content", "blobs", "sha256"))},
		{filepath.Join("o", "metadata.db"), snapshots},
	} {
		path := filepath.Join(root, db.name)
		st, err := os.Stat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist) || err == nil && st.Size() == 0:
			if db.used {
				return errkind.DataLoss("database %s is missing", path)
			}
		case err != nil:
			return err
		default:
			if err := readThrough(path); err != nil {
				return err
			}
		}
	}
	return nil
}

func hasEntries(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	names, _ := f.Readdirnames(1)
	return len(names) > 0
}

// readThrough looks at every entry. Bolt trusts what it reads: damage shows as a panic, or as a fault where the file is too short.
func readThrough(path string) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = errkind.DataLoss("database %s is damaged: %v", path, r)
		}
	}()
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: databaseLockWait, ReadOnly: true, PreLoadFreelist: true})
	if errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) || errors.Is(err, bolterrors.ErrVersionMismatch) {
		return errkind.DataLoss("database %s is damaged: %v", path, err)
	}
	if errors.Is(err, bolterrors.ErrTimeout) {
		return errDatabaseInUse
	}
	if err != nil {
		return err
	}
	defer db.Close()
	return db.View(func(tx *bolt.Tx) error {
		return tx.ForEach(func(_ []byte, b *bolt.Bucket) error { return readBucket(b) })
	})
}

func readBucket(b *bolt.Bucket) error {
	return b.ForEach(func(k, v []byte) error {
		if v != nil {
			return nil
		}
		sub := b.Bucket(k)
		if sub == nil {
			return fmt.Errorf("bucket %q cannot be read", k)
		}
		return readBucket(sub)
	})
}
