package standbys

import (
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
)

func TestCombinePolicies(t *testing.T) {
	for _, test := range []struct{ a, b, want time.Duration }{
		{0, 0, 0},
		{time.Minute, 0, 0},
		{0, time.Minute, 0},
		{time.Minute, time.Hour, time.Hour},
	} {
		a := volume.StandbyPolicy{Every: 1, MaxLoss: 4, Freeze: 5, Failover: test.a}
		b := volume.StandbyPolicy{Every: 2, MaxLoss: 3, Freeze: 6, Failover: test.b}
		want := volume.StandbyPolicy{Every: 1, MaxLoss: 3, Freeze: 6, Failover: test.want}
		if got := combinePolicies(a, b); got != want {
			t.Errorf("failover %v and %v: got %+v, want %+v", test.a, test.b, got, want)
		}
	}
}

func TestSetMembers(t *testing.T) {
	perSlot := []string{"data-{{.Task.Slot}}", "log-{{.Task.Slot}}"}
	for name, test := range map[string]struct {
		mounts []string
		slots  [][]string
		with   map[string][]string
	}{
		"an anonymous volume": {[]string{"data"}, [][]string{{"data", anonymous}}, map[string][]string{"data": {anonymous}, anonymous: {"data"}}},
		"volumes per slot": {perSlot, [][]string{{"data-1", "log-1", anonymous}, {"data-2", "log-2"}},
			map[string][]string{"data-1": {"log-1", anonymous}, "data-2": {"log-2"}}},
	} {
		c := newCluster(t, test.mounts...)
		for i, names := range test.slots {
			c.runTask(uint64(i+1), []string{"a", "b"}[i], names...)
		}
		for volume, want := range test.with {
			if got := c.status(volume).With; !slices.Equal(got, want) {
				t.Errorf("%s: %s is copied with %q, want %q", name, volume, got, want)
			}
		}
	}
}

func TestReplicasOnOneNodeCannotPart(t *testing.T) {
	for secondNode, wantRefused := range map[string]bool{"a": true, "b": false} {
		c := newCluster(t, "data-{{.Task.Slot}}")
		c.runTask(1, "a", "data-1")
		c.runTask(2, secondNode, "data-2")
		c.change("data-1", func(set *volumeSet, source primary) {
			m, err := set.planMove(source, "", c.now)
			if (err != nil) != wantRefused || err == nil && m.to.Id != "c" {
				t.Errorf("with replica 2 on %s: got %+v, %v", secondNode, m, err)
			}
		})
	}
}

func TestPlacementAndQuorum(t *testing.T) {
	for _, test := range []struct {
		managers, want string
		noQuorum       bool
	}{
		{"", "b", false},
		{"b", "c", false},
		{"a", "b", true},
		{"a b", "c", true},
		{"a b c", "b", false},
	} {
		c := newCluster(t, "data")
		for node := range strings.FieldsSeq(test.managers) {
			c.putNode(node, api.RoleManager, api.FeatureLevel)
		}
		c.runTask(1, "a", "data")
		c.change("data", func(set *volumeSet, source primary) {
			if got, err := set.chooseNode(source, c.now); got.GetId() != test.want {
				t.Errorf("managers %q: got node %q, %v, want %s", test.managers, got.GetId(), err, test.want)
			}
		})
		if got := c.status("data").NoQuorum; (got != "") != test.noQuorum {
			t.Errorf("managers %q: got %q", test.managers, got)
		}
	}
}

func TestPauseTimeoutsBackOff(t *testing.T) {
	const freeze = 2 * time.Second
	for _, test := range []struct {
		count  int
		freeze time.Duration
		want   time.Duration
	}{
		{1, freeze, 10 * time.Second},
		{2, freeze, 20 * time.Second},
		{4, freeze, 80 * time.Second},
		{100, freeze, 30 * time.Minute},
		{100, time.Second, 0}, // The limit was raised since.
	} {
		c := newCluster(t, "data")
		c.runTask(1, "a", "data")
		c.change("data", func(set *volumeSet, source primary) {
			r := set.records["data"]
			r.Error = "paused"
			for range test.count {
				r.Timeouts = r.Timeouts.plusOne(test.freeze, c.now)
			}
			if got := max(0, set.nextRoundAt(source, "b").Sub(c.now)); got != test.want {
				t.Errorf("after %d timeouts at %v: waits %v, want %v", test.count, test.freeze, got, test.want)
			}
		})
		if c.status("data").Problem == "" {
			t.Errorf("%d timeouts raise no alert", test.count)
		}
	}
}
