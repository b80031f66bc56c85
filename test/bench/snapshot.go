package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"skein/agent/volumes/snapshot"
)

// The volume is like a database's: few large files, of which a part gets pages at random places.
const (
	volumeFiles     = 16
	writtenFiles    = 8
	volumeFileBytes = 64 << 20
	pageBytes       = 8 << 10
	snapshotRounds  = 7
)

// snapshots compares the pause of a snapshot with reading files once, from the page cache. The volume is in $TMPDIR.
func (*bench) snapshots(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "bench-volume-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	random := rand.NewChaCha8([32]byte{})
	var files []*os.File
	for i := range volumeFiles {
		f, err := os.Create(filepath.Join(dir, fmt.Sprint(i)))
		if err != nil {
			return err
		}
		defer f.Close()
		if _, err := io.CopyN(f, random, volumeFileBytes); err != nil {
			return err
		}
		files = append(files, f)
	}
	var frozen sync.Mutex
	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	writer.Go(func() {
		page := make([]byte, pageBytes)
		for tick := time.Tick(time.Millisecond); ctx.Err() == nil; <-tick {
			_, _ = random.Read(page) // never fails
			frozen.Lock()
			if _, err := files[rand.IntN(writtenFiles)].WriteAt(page, rand.Int64N(volumeFileBytes/pageBytes)*pageBytes); err != nil {
				stop(err)
			}
			frozen.Unlock()
		}
	})
	var pauses, all, changed []time.Duration
	still := func(ctx context.Context, read func(context.Context) error) error {
		frozen.Lock()
		defer frozen.Unlock()
		defer func(began time.Time) { pauses = append(pauses, time.Since(began)) }(time.Now())
		return read(ctx)
	}
	for range snapshotRounds {
		spool, err := os.MkdirTemp("", "bench-snapshot-")
		var copied *snapshot.Copy
		if err == nil {
			copied, err = snapshot.Take(ctx, []snapshot.Source{{From: dir, To: spool + "/copy"}}, snapshot.Options{Still: still, Spool: spool})
		}
		if err == nil {
			err = copied.Close()
		}
		if err := errors.Join(err, os.RemoveAll(spool), timeRead(&all, files), timeRead(&changed, files[:writtenFiles])); err != nil {
			return err
		}
	}
	row("the writer stands still", pauses, 0)
	row("read the volume once, 1 GiB", all, 0)
	row("read the changed files once, 512 MiB", changed, 0)
	return nil
}

func timeRead(walls *[]time.Duration, files []*os.File) error {
	began, buffer := time.Now(), make([]byte, 256<<10)
	for _, f := range files {
		for at := int64(0); at < volumeFileBytes; at += int64(len(buffer)) {
			if _, err := f.ReadAt(buffer, at); err != nil {
				return err
			}
		}
	}
	*walls = append(*walls, time.Since(began))
	return nil
}
