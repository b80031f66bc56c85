package supervisor

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"skein/runtime"
)

var (
	endOfCheck     = runtime.Event{ContainerID: "web", ExecID: "check"}
	endOfContainer = runtime.Event{ContainerID: "web"}
)

func TestHealthChecksDoNotSyncTheJournal(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal")
	j, _ := openTestJournal(t, path)
	j.skipToldNumbers()
	var syncs, records int
	j.sync = func(*os.File) error {
		syncs++
		return nil
	}
	for _, step := range []struct {
		name         string
		event        runtime.Event
		times, syncs int
	}{
		{"the first record of a supervisor", endOfCheck, 1, 1},
		{"checks", endOfCheck, 30, 0},
		{"containers", endOfContainer, 2, 2},
		{"as many checks as may be lost", endOfCheck, maxUnsynced, 0},
		{"more checks", endOfCheck, 30, 1},
	} {
		syncs = 0
		for range step.times {
			j.append(step.event)
		}
		records += step.times
		if syncs != step.syncs {
			t.Errorf("%s: %d syncs, want %d", step.name, syncs, step.syncs)
		}
	}
	if _, events := openTestJournal(t, path); len(events) != records {
		t.Errorf("the next supervisor finds %d records of %d", len(events), records)
	}
}

func TestPowerCutHidesNoLaterExit(t *testing.T) {
	for name, remains := range map[string]string{"nothing": "", "a torn record": "0123", "a hole": "\x00\x00}\n"} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "journal")
			j, _ := openTestJournal(t, path)
			// The machine boots with a clock that is an hour behind these numbers.
			j.next = uint64(time.Now().Add(time.Hour).UnixMicro())
			var onDisk []byte
			var position uint64
			for _, checks := range []int{maxUnsynced + 1, 1, 30} {
				j.sync = func(*os.File) (err error) {
					onDisk, err = os.ReadFile(path)
					return err
				}
				for range checks {
					j.append(endOfCheck)
				}
				position = j.next - 1
				if err := os.WriteFile(path, append(onDisk, remains...), 0o600); err != nil {
					t.Fatal(err)
				}
				j, _ = openTestJournal(t, path)
				j.skipToldNumbers()
				if j.next <= position {
					t.Fatalf("after %d checks the next number is %d, and the reader is at %d", checks, j.next, position)
				}
			}
			j.append(endOfContainer)
			if events, err := readEvents(path, position); err != nil || len(events) != 1 || events[0].ExecID != "" {
				t.Errorf("the reader gets %v, %v", events, err)
			}
		})
	}
}
