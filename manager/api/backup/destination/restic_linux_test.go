package destination

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"skein/test/lib/skip"
)

// newRepository returns an empty repository and a node that uses it. The key in testdata has the cheapest parameters of scrypt: with one
// from "restic init", each run of restic takes half a second.
func newRepository(t *testing.T) *Restic {
	t.Helper()
	if err := NeedRestic(); err != nil {
		skip.NeedsSetup(t, "%v", err)
	}
	path := t.TempDir()
	must(t, os.CopyFS(path, os.DirFS("testdata/repository")))
	for _, dir := range []string{"data", "index", "locks", "snapshots"} {
		must(t, os.Mkdir(filepath.Join(path, dir), 0o700))
	}
	return &Restic{Repository: path, Env: []string{"RESTIC_PASSWORD=sesame"}, Dir: t.TempDir()}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func set[T any](t *testing.T, variable *T, value T) {
	former := *variable
	*variable = value
	t.Cleanup(func() { *variable = former })
}

func save(t *testing.T, r *Restic, name string) {
	t.Helper()
	_, err := r.Save(t.Context(), name, strings.NewReader("content of "+name))
	must(t, err)
}

// holdLock starts a backup that waits for more input, and returns when restic has its lock. finish ends the input with an error or nil.
func holdLock(ctx context.Context, t *testing.T, r *Restic, lock lockKind) (finish func(error) error) {
	t.Helper()
	content, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		done <- r.run(ctx, call{args: []string{"backup", "--stdin", "--host", resticHost, "--tag", "held"}, in: content, lock: lock})
		content.Close()
	}()
	_, err := w.Write(make([]byte, 1<<20)) // more than a pipe holds, and restic reads only once it has the lock
	must(t, err)
	return func(end error) error {
		if ctx.Err() == nil {
			w.CloseWithError(end)
		}
		return <-done
	}
}

func TestInterruptedResticLeavesNoLockAndNoSnapshot(t *testing.T) {
	t.Parallel()
	r := newRepository(t)
	broken := errors.New("the dump broke off")
	if err := holdLock(t.Context(), t, r, sharedLock)(broken); !errors.Is(err, broken) {
		t.Errorf("got %v, want %v", err, broken)
	}
	if locks := r.readLocks(t.Context()); len(locks) != 0 {
		t.Errorf("locks are left: %v", locks)
	}
	if names, err := Names(t.Context(), r); err != nil || len(names) != 0 {
		t.Errorf("snapshots are left: %v, %v", names, err)
	}
}

func TestOnlyTheLockOfAnEndedResticIsRemoved(t *testing.T) {
	t.Parallel()
	if !canDisguise() {
		skip.NeedsSetup(t, "needs root")
	}
	ctx := t.Context()
	r := newRepository(t)
	otherNode := &Restic{Repository: r.Repository, Env: r.Env, Dir: t.TempDir()}
	save(t, r, "old")
	finish := holdLock(ctx, t, r, sharedLock)
	locks := r.readLocks(ctx)
	if len(locks) != 1 {
		t.Fatalf("locks: %v", locks)
	}
	wantRefusal := func(node *Restic, want string) {
		t.Helper()
		if err := node.Remove(ctx, "old"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	wantRefusal(r, "still runs on this node")

	must(t, syscall.Kill(locks[0].PID, syscall.SIGKILL))
	if finish(nil) == nil {
		t.Fatal("the killed backup has succeeded")
	}
	wantRefusal(otherNode, "its lock expires at")
	must(t, r.Remove(ctx, "old"))
	if names, err := Names(ctx, r); err != nil || len(names) != 0 {
		t.Errorf("snapshots are left: %v, %v", names, err)
	}
}

func TestPlanUnlock(t *testing.T) {
	now := time.Now()
	young, old := now.Add(-29*time.Minute), now.Add(-31*time.Minute)
	daemon, client := machine{"web", true}, machine{"web", false}
	var (
		killedPrune  = resticLock{Time: young, Exclusive: true, Hostname: "skein-a-web", holder: runEnded}
		killedBackup = resticLock{Time: young, Hostname: "skein-b-web", holder: runEnded}
		pausedBackup = resticLock{Time: old, Hostname: "skein-c-web", holder: runAlive}
		foreignPrune = resticLock{Time: young, Exclusive: true, Hostname: "db"}
		expiredPrune = resticLock{Time: old, Exclusive: true, Hostname: "db"}
		namesake     = resticLock{Time: young, Hostname: "web"} // in another container, or on a clone
	)
	for name, c := range map[string]struct {
		locks   []resticLock
		wanted  lockKind
		machine machine
		want    []string // the host names under which "restic unlock" runs
		refused bool
	}{
		"no lock":                            {nil, exclusiveLock, daemon, nil, false},
		"backups do not block each other":    {[]resticLock{killedBackup, namesake}, sharedLock, daemon, nil, false},
		"our killed prune":                   {[]resticLock{killedPrune}, sharedLock, daemon, []string{"skein-a-web"}, false},
		"each of our killed runs":            {[]resticLock{killedPrune, killedBackup}, exclusiveLock, daemon, []string{"skein-a-web", "skein-b-web"}, false},
		"a prune elsewhere may run":          {[]resticLock{foreignPrune}, sharedLock, daemon, nil, true},
		"a leader that died elsewhere":       {[]resticLock{expiredPrune}, sharedLock, daemon, []string{"skein-unlock-web"}, false},
		"our host name proves nothing":       {[]resticLock{namesake}, exclusiveLock, daemon, nil, true},
		"a namesake is out of reach":         {[]resticLock{killedPrune, namesake}, sharedLock, daemon, []string{"skein-a-web"}, false},
		"a paused run keeps its lock":        {[]resticLock{pausedBackup}, exclusiveLock, daemon, nil, true},
		"a paused run would lose it as well": {[]resticLock{killedPrune, pausedBackup}, sharedLock, daemon, nil, true},
		"a client removes what has expired":  {[]resticLock{expiredPrune}, sharedLock, client, []string{""}, false},
		"a client would hit its namesake":    {[]resticLock{expiredPrune, namesake}, sharedLock, client, nil, true},
	} {
		disguises, err := planUnlock(c.locks, c.wanted, c.machine, now)
		var got []string
		for _, d := range disguises {
			got = append(got, d.hostname)
			if d.hideProcesses != c.machine.canDisguise {
				t.Errorf("%s: hideProcesses is %v", name, d.hideProcesses)
			}
		}
		if !slices.Equal(got, c.want) || (err != nil) != c.refused {
			t.Errorf("%s: got %q, %v; want %q, refused: %v", name, got, err, c.want, c.refused)
		}
	}
}

func TestReadingWritesNothing(t *testing.T) {
	t.Parallel()
	r := newRepository(t)
	save(t, r, "state")
	// Permissions do not stop root, but nobody can create a lock below a file.
	locks := filepath.Join(r.Repository, "locks")
	must(t, os.Remove(locks))
	must(t, os.WriteFile(locks, nil, 0o400))

	must(t, r.Prepare(t.Context()))
	var content bytes.Buffer
	must(t, r.Dump(t.Context(), "state", "state", &content))
	if content.String() != "content of state" {
		t.Errorf("got %q", &content)
	}
	must(t, r.RestoreTree(t.Context(), "state", t.TempDir()))
}

func TestCache(t *testing.T) {
	r := newRepository(t)
	cached := func() bool { return treeBytes(filepath.Join(r.Dir, cacheDir)) > 0 }
	list := func() {
		t.Helper()
		_, err := r.List(t.Context(), "")
		must(t, err)
	}
	set(t, &cacheNeedsFree, 0)
	save(t, r, "state")
	if !cached() {
		t.Fatal("a backup has cached nothing")
	}

	indexes, _ := filepath.Glob(filepath.Join(r.Repository, "index", "*"))
	for _, index := range indexes {
		must(t, os.Remove(index))
		must(t, os.WriteFile(index, bytes.Repeat([]byte("rot"), 100), 0o400))
	}
	if r.Dump(t.Context(), "state", "state", io.Discard) == nil {
		t.Error("the cache hides damage in the repository from a restore")
	}

	set(t, &cacheNeedsFree, 1<<62)
	list()
	if cached() {
		t.Error("the cache stays on a disk that is nearly full")
	}
	set(t, &cacheNeedsFree, 0)
	set(t, &maxCacheBytes, 10)
	list()
	if cached() {
		t.Error("the cache stays above its limit")
	}
}

func TestSparseFilesStaySparse(t *testing.T) {
	t.Parallel()
	r := newRepository(t)
	source, target := t.TempDir(), t.TempDir()
	must(t, os.Mkdir(filepath.Join(source, "data"), 0o700))
	content := make([]byte, 16<<20+100)
	copy(content[5<<20-3:], "across two blocks")
	modified := time.Unix(1e9, 123)
	must(t, os.WriteFile(filepath.Join(source, "data", "disk"), content, 0o640))
	must(t, os.Chtimes(filepath.Join(source, "data", "disk"), modified, modified))
	_, err := r.SaveTree(t.Context(), "tree", source, "data")
	must(t, err)

	must(t, r.RestoreTree(t.Context(), "tree", target))
	restored := filepath.Join(target, "data", "disk")
	info, err := os.Stat(restored)
	must(t, err)
	// With --sparse, restic writes the rest of the chunk that has the text.
	if used := info.Sys().(*syscall.Stat_t).Blocks * 512; used > 1<<20 || !info.ModTime().Equal(modified) {
		t.Errorf("the file takes %d bytes, and was modified at %v", used, info.ModTime())
	}
	if got, err := os.ReadFile(restored); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the content has changed: %v", err)
	}
}

func TestOldRestic(t *testing.T) {
	for version, c := range map[string]struct{ outdated, sparse bool }{
		"0.9.6": {outdated: true}, "0.12.1": {outdated: true}, "0.14.0": {}, "0.15.0": {sparse: true}, "0.18.1-dev": {sparse: true}, "1.0.0": {sparse: true}, "unknown": {},
	} {
		dir := t.TempDir()
		script := "#!/bin/sh\n[ $1 = version ] && echo restic " + version + " compiled with go && exit\necho \"$@\" >&2\nexit 1\n"
		must(t, os.WriteFile(filepath.Join(dir, "restic"), []byte(script), 0o700))
		t.Setenv("PATH", dir)
		said := (&Restic{}).RestoreTree(t.Context(), "tree", dir).Error()
		if strings.Contains(said, ResticUpgradeAdvice) != c.outdated || strings.Contains(said, "--sparse") != c.sparse {
			t.Errorf("restic %s: %s", version, said)
		}
	}
}

func TestSizesOfSavedFiles(t *testing.T) {
	r := newRepository(t)
	for name, size := range map[string]int{"dump-a@n1": 5000, "dump-b@n1": 20, "other": 1} {
		_, err := r.Save(t.Context(), name, strings.NewReader(strings.Repeat("x", size)))
		must(t, err)
	}

	sizes, err := r.Sizes(t.Context(), []string{"dump-a@n1", "dump-b@n1", "gone"})
	if err != nil || len(sizes) != 2 || sizes["dump-a@n1"] != 5000 || sizes["dump-b@n1"] != 20 {
		t.Errorf("got %v, %v", sizes, err)
	}
	if sizes, err := r.Sizes(t.Context(), []string{"gone"}); err != nil || len(sizes) != 0 {
		t.Errorf("of a snapshot that is gone: got %v, %v", sizes, err)
	}
}
