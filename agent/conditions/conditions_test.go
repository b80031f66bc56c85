package conditions

import (
	"context"
	"log/slog"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"skein/manager/api"
)

func runMonitor(t *testing.T, check Check) *Monitor {
	m := New(slog.New(slog.DiscardHandler), check)
	go m.Run(t.Context())
	return m
}

func TestDiskJudgement(t *testing.T) {
	idle := func() (uint64, bool) { return 7, true }
	busy := func() (uint64, bool) { return uint64(time.Now().Unix()), true }
	unobserved := func() (uint64, bool) { return 0, false }
	const sound = api.NodeCondition_UNKNOWN
	for name, c := range map[string]struct {
		takes   time.Duration
		err     error
		counter func() (uint64, bool)
		watch   time.Duration
		want    api.NodeCondition_Kind
	}{
		"quick":                  {0, nil, idle, time.Hour, sound},
		"a short pause":          {7 * time.Second, nil, idle, time.Hour, sound},
		"busy":                   {time.Minute, nil, busy, time.Hour, sound},
		"slow without counters":  {20 * time.Second, nil, unobserved, time.Hour, sound},
		"no file descriptor":     {0, syscall.EMFILE, idle, time.Minute, sound},
		"hung":                   {time.Hour, nil, idle, 10 * time.Second, api.NodeCondition_DISK_STALLED},
		"hung without counters":  {time.Hour, nil, unobserved, 35 * time.Second, api.NodeCondition_DISK_STALLED},
		"hung on a busy device":  {time.Hour, nil, busy, 3 * time.Minute, api.NodeCondition_DISK_STALLED},
		"full":                   {0, syscall.ENOSPC, idle, time.Second, api.NodeCondition_DISK_FULL},
		"dead":                   {0, syscall.EIO, idle, time.Second, api.NodeCondition_DISK_FAILED},
		"remounted as read-only": {0, &os.PathError{Err: syscall.EROFS}, idle, time.Second, api.NodeCondition_DISK_FAILED},
	} {
		synctest.Test(t, func(t *testing.T) {
			write := func(ctx context.Context) error {
				select {
				case <-time.After(c.takes):
				case <-ctx.Done():
				}
				return c.err
			}
			check := &diskCheck{write: attempt{operation: write}, completedWrites: c.counter}
			m := runMonitor(t, check.run)
			got := sound
			for range c.watch / time.Second {
				time.Sleep(time.Second)
				for _, found := range m.Current() {
					got = found.Kind
				}
			}
			if got != c.want {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		fs   unix.Statfs_t
		want bool
	}{
		"a large disk at 99.9 %":  {unix.Statfs_t{Blocks: 1_000_000, Bavail: 1000}, false},
		"a large disk with 8 MiB": {unix.Statfs_t{Blocks: 1_000_000, Bavail: 8}, true},
		"a small disk with 8 MiB": {unix.Statfs_t{Blocks: 200, Bavail: 8}, false},
		"no inodes":               {unix.Statfs_t{Blocks: 200, Bavail: 100, Files: 5000, Ffree: 3}, true},
		"no stated size":          {unix.Statfs_t{}, false},
	} {
		c.fs.Bsize = 1 << 20
		if got := isFull(&c.fs); got != c.want {
			t.Errorf("%s: full is %v, want %v", name, got, c.want)
		}
	}
}

func TestProbeLeavesNoFile(t *testing.T) {
	probe := &diskProbe{dir: t.TempDir()}
	if err := probe.write(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer probe.file.Close()
	if left, err := os.ReadDir(probe.dir); err != nil || len(left) > 0 {
		t.Errorf("the directory has %v: %v", left, err)
	}
}

func TestSuspendedDaemonDoesNotBlameItsSupervisor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := Supervisor(func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		})
		check(t.Context())
		time.Sleep(time.Hour)
		if found := check(t.Context()); found != nil {
			t.Errorf("right after the daemon woke up: %v", found)
		}
		m := runMonitor(t, check)
		time.Sleep(supervisorPatience + checkEvery)
		if !m.Current().Has(api.NodeCondition_SUPERVISOR_STALLED) {
			t.Error("a supervisor that stays silent is not reported")
		}
	})
}

func TestRecoveryDoesNotFlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		m := runMonitor(t, func(context.Context) *api.NodeCondition {
			if broken.Load() {
				return &api.NodeCondition{Kind: api.NodeCondition_MEMORY_LOW}
			}
			return nil
		})
		recoveries := 0
		for range 50 {
			broken.Store(true)
			m.Refresh(t.Context())
			if len(m.Current()) == 0 {
				t.Fatal("Refresh returned before the condition was published")
			}
			broken.Store(false)
			time.Sleep(30 * time.Second)
			if len(m.Current()) == 0 {
				recoveries++
			}
		}
		if recoveries != 2 {
			t.Errorf("a fault that returns every 30 s ended %d times, want 2", recoveries)
		}
		time.Sleep(time.Minute)
		if left := m.Current(); len(left) > 0 {
			t.Errorf("long after the fault: %v", left)
		}
	})
}
