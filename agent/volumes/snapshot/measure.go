// This file decides, before anything is copied, whether the copy fits on the disk.

package snapshot

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
)

// diskBlock is what file systems commonly round a file up to.
const diskBlock = 4096

// recentAges are the meanings that "recently changed" may have, the safest first.
var recentAges = [...]time.Duration{7 * 24 * time.Hour, 24 * time.Hour, time.Hour, time.Minute}

// demand is the room that a copy needs, in bytes.
type demand struct {
	all    int64
	recent [len(recentAges)]int64 // for the files that have changed within each of recentAges
}

// inPlaceAge returns for how long a file must have been unchanged to be read in place. It is 0 if all files are copied.
func (d demand) inPlaceAge(room int64) time.Duration {
	if d.all <= room {
		return 0
	}
	// A database beside the uploads may rest for minutes, and its next write would void the backup. So half of the room goes to such files.
	for i, age := range recentAges {
		if d.recent[i] <= room/2 {
			return age
		}
	}
	return settleTime
}

// measure returns what a copy of the directories would take on the disk of the spool.
func measure(ctx context.Context, dirs []string, spool string) (_ demand, err error) {
	w, err := newWalkerIn(dirs, spool)
	if err != nil {
		return demand{}, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	probe, err := os.Create(filepath.Join(w.spool, "probe"))
	if err != nil {
		return demand{}, err
	}
	defer probe.Close()
	m := &measurer{probe: probe, cloned: map[*tree]bool{}}
	pass := w.newWalk(m)
	pass.describes = true
	err = pass.run(ctx)
	return m.demand, err
}

// measurer is the destination of a walk that only counts.
type measurer struct {
	demand
	probe  *os.File
	cloned map[*tree]bool // their copies share the blocks, and take no room
}

func (m *measurer) emit(_ place, c *volumepb.Change) error {
	if c.Op == volumepb.Change_MAKE && c.Mode&unix.S_IFMT == unix.S_IFDIR {
		m.all += diskBlock
	}
	return nil
}

func (m *measurer) putFile(_ context.Context, f changedFile) error {
	if f.blocks == 0 || m.cloned[f.tree] {
		return nil
	}
	cloned, err := cloneOrProbe(m.probe, f)
	if err != nil {
		return err
	}
	if cloned {
		m.cloned[f.tree] = true
		return empty(m.probe)
	}
	size := f.blocks*512 + sumsOf(f.now.size)
	m.all += size
	for i, age := range recentAges {
		if f.now.age() < age {
			m.recent[i] += size
		}
	}
	return nil
}

func (v version) age() time.Duration { return time.Since(time.Unix(v.ctime.Unix())) }
