package consensus

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

// The disk stays full whatever is freed, as under an app that crashes and writes in a loop.
func TestACrashLoopLeavesRoomToEndIt(t *testing.T) {
	const size = 1 << 20
	free := int64(100 * size)
	cfg := Config{Dir: t.TempDir(), Reserve: size, FreeSpace: func() (int64, error) { return free, nil }}
	r := newReserve(cfg, slog.New(slog.DiscardHandler))
	free = 0

	ordinary := &request{ctx: t.Context()}
	restart := item{req: ordinary, size: 100, txn: &api.Txn{Changes: []*api.Change{{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{}}}}}}
	removal := item{req: ordinary, size: 100, txn: &api.Txn{Changes: []*api.Change{{Kind: &api.Change_DeleteService{DeleteService: "web"}}}}}
	deploy := item{req: &request{ctx: store.AddingLoad(t.Context())}, size: 100, txn: &api.Txn{}}
	growLog := func(slices int) func() {
		return func() {
			for range slices {
				r.releaseTo(filepath.Join(cfg.Dir, "raft.db"))
			}
		}
	}

	stages := []struct {
		name               string
		reach              func()
		wantFile           int64
		restarts, removals bool
	}{
		{"a thousand restarts", func() {
			for range 1000 {
				r.spendOn(restart)
			}
		}, size / 2, true, true},
		{"a new daemon", func() { r = newReserve(cfg, r.log) }, size / 2, true, true},
		{"the log has taken a quarter", growLog(4), size / 4, false, true},
		{"only Raft's share is left", growLog(3), size / 16, false, false},
	}
	for _, stage := range stages {
		stage.reach()
		if info, err := os.Stat(r.path); err != nil || info.Size() != stage.wantFile {
			t.Fatalf("%s: the reserve is %v, %v; want %d bytes", stage.name, info, err, stage.wantFile)
		}
		got := [...]bool{r.spendOn(deploy), r.spendOn(restart), r.spendOn(removal)}
		if want := [...]bool{false, stage.restarts, stage.removals}; got != want {
			t.Errorf("%s: deploys, restarts and removals are accepted: %v, want %v", stage.name, got, want)
		}
	}
}
