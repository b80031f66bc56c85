package levels

import (
	"context"
	"slices"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// The level that all managers know counts those that are members, and those that shall be; workers do not matter.
func TestKnown(t *testing.T) {
	s, _ := storetest.New()
	put := func(id, role string, level uint32) {
		_, err := s.Update(context.Background(), func(tx store.WriteTx) error {
			tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: id, Role: role, FeatureLevel: level}}})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	want := func(level uint32, members ...string) {
		t.Helper()
		s.View(func(tx store.ReadTx) {
			if got := Known(tx, func(id string) bool { return slices.Contains(members, id) }, 5); got != level {
				t.Errorf("got level %d, want %d", got, level)
			}
		})
	}
	put("m1", api.RoleManager, 7)
	want(5, "m1")
	put("w1", api.RoleWorker, 0)
	want(5, "m1")
	want(1, "m1", "w1") // demoted, and still a member
	put("m2", api.RoleManager, 4)
	want(4, "m1")
	put("m3", api.RoleManager, 0)
	want(1, "m1", "m2")
	put("m3", api.RoleManager, 5)
	want(4, "m1", "m2", "m3")
}

func TestNext(t *testing.T) {
	now := time.Unix(1e9, 0)
	hold := func(level uint32, in time.Duration) *api.LevelHold {
		return &api.LevelHold{Level: level, Until: now.Add(in).UnixNano()}
	}
	for _, c := range []struct {
		what      string
		level     uint32
		hold      *api.LevelHold
		known     uint32
		wantLevel uint32 // 0: nothing changes
		wantHold  *api.LevelHold
		again     time.Duration // 0: no time
	}{
		{what: "nothing new", level: 4, known: 4},
		{what: "an older manager", level: 4, known: 3},
		{what: "the last manager was replaced", level: 4, known: 5, wantLevel: 4, wantHold: hold(5, Hold), again: Hold},
		{what: "waiting", level: 4, hold: hold(5, time.Hour), known: 5, again: time.Hour},
		{what: "due", level: 4, hold: hold(5, 0), known: 5, wantLevel: 5},
		{what: "an older manager is back", level: 4, hold: hold(5, -time.Hour), known: 4, wantLevel: 4},
		{what: "a still newer version", level: 4, hold: hold(5, -time.Hour), known: 6, wantLevel: 4, wantHold: hold(6, Hold), again: Hold},
		{what: "raised by a recovery", level: 5, hold: hold(5, time.Hour), known: 5, wantLevel: 5},
	} {
		next, again := Next(&store.Cluster{Id: "c", FeatureLevel: c.level, LevelHold: c.hold}, c.known, now)
		if next.GetFeatureLevel() != c.wantLevel || next.GetLevelHold().GetLevel() != c.wantHold.GetLevel() || next.GetLevelHold().GetUntil() != c.wantHold.GetUntil() {
			t.Errorf("%s: %v", c.what, next)
		}
		if c.again == 0 != again.IsZero() || c.again != 0 && !again.Equal(now.Add(c.again)) {
			t.Errorf("%s: again at %v", c.what, again)
		}
	}
}
