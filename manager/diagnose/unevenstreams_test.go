package diagnose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/requestspb"
	"skein/manager/api/route"
	"skein/manager/api/site"
)

func TestWhichStreamsAreUneven(t *testing.T) {
	for _, tc := range []struct {
		name   string
		counts []int
		want   bool
	}{
		{"scaled from 2 to 6", []int{63, 57, 0, 0, 0, 0}, true},
		{"clients retried during a deploy", []int{36, 2, 2}, true},
		{"scaled from 1 to 2", []int{40, 0}, true},
		{"exactly 1.5 times the mean", []int{60, 60, 0}, true},
		{"just under 1.5 times the mean", []int{60, 60, 1}, false},
		{"exactly 10 above the mean", []int{20, 0}, true},
		{"just under 10 above the mean", []int{19, 0}, false},
		{"a deploy of a slow starter", []int{41, 36, 30, 13}, false},
		{"one empty replica among ten", append(slices.Repeat([]int{500}, 9), 0), false},
		{"no streams", []int{0, 0}, false},
		{"one task", []int{100}, false},
		{"no task", nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := areUneven(tc.counts); got != tc.want {
				t.Errorf("%v are uneven: %v, want %v", tc.counts, got, tc.want)
			}
		})
	}
}

func TestWhyOnUnevenStreams(t *testing.T) {
	const silent, noCommand, restart = "", "advice uneven-streams $", "advice uneven-streams $ skein restart web"
	inSites := func(w *world, first, second string) {
		w.nodes[0].Spec.Labels = map[string]string{site.Label: first}
		w.nodes[1].Spec.Labels = map[string]string{site.Label: second}
	}
	inUpdate := func(state swarm.UpdateState) func(*world, *requestspb.Streams) {
		return func(w *world, _ *requestspb.Streams) { w.web.UpdateStatus = &swarm.UpdateStatus{State: state} }
	}

	for _, tc := range []struct {
		name   string
		change func(*world, *requestspb.Streams)
		want   string
	}{
		{"start-first", func(*world, *requestspb.Streams) {}, restart},
		{"stop-first", func(_ *world, s *requestspb.Streams) { s.StartsFirst = false }, noCommand},
		{"sticky", func(w *world, _ *requestspb.Streams) { w.web.Spec.Labels[route.Label+".sticky"] = "on" }, noCommand},
		{"tasks in two sites", func(w *world, _ *requestspb.Streams) { inSites(w, "east", "west") }, noCommand},
		{"only some tasks in a site", func(w *world, _ *requestspb.Streams) { inSites(w, "east", "") }, noCommand},
		{"all tasks in one site", func(w *world, _ *requestspb.Streams) { inSites(w, "east", "east") }, restart},
		{"even", func(_ *world, s *requestspb.Streams) { s.ByTask["t1"] = 40 }, silent},
		{"a node gave no counts", func(_ *world, s *requestspb.Streams) { s.Uncounted = []string{"c"} }, silent},
		{"during an update", inUpdate(swarm.UpdateStateUpdating), silent},
		{"during a rollback", inUpdate(swarm.UpdateStateRollbackStarted), silent},
		{"after an update", inUpdate(swarm.UpdateStateCompleted), restart},
		{"beside a canary", func(w *world, _ *requestspb.Streams) { w.paths["/skein/routes"] = `[{"ServiceID":"web","Split":{}}]` }, silent},
		{"no route", func(w *world, _ *requestspb.Streams) { w.web.Spec.Labels = nil }, silent},
		{"the caller may not ask", func(w *world, _ *requestspb.Streams) {
			w.paths[endpoint.CountStreams.Path] = errdefs.ErrPermissionDenied
		}, silent},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := newWorld()
			w.web.Spec.Labels = map[string]string{route.Label: "web.test:80"}
			w.web.Spec.Mode.Replicated.Replicas = new(uint64(2))
			w.task("running", "", time.Hour)
			w.tasks[1].Slot = 2
			w.tasks[1].NodeID = "id-b"

			streams := &requestspb.Streams{ByTask: map[string]int{"t0": 40, "t1": 0}, StartsFirst: true}
			w.paths[endpoint.CountStreams.Path] = streams
			tc.change(w, streams)

			a, err := Why(t.Context(), w.get, nil, "web")
			if err != nil || checkup.HasProblem(a.Findings) {
				t.Fatalf("got %+v, %v", a.Findings, err)
			}

			found := where(a.Findings, func(f Finding) bool { return f.Check == "uneven-streams" })
			if got := summary(found); got != tc.want {
				t.Fatalf("got %q, want %q", got, tc.want)
			}
			if tc.want != silent && !strings.HasSuffix(found[0].Details[0], "40, 0") {
				t.Errorf("the figures are %q", found[0].Details)
			}
		})
	}
}

func TestALongListOfCountsKeepsBothEnds(t *testing.T) {
	counts := slices.Concat([]int{900}, slices.Repeat([]int{5}, 98), []int{0})
	got := strings.Split(listCounts(counts), ", ")
	if len(got) != maxShownCounts+1 || got[0] != "900" || got[maxShownCounts] != "0" {
		t.Errorf("got %q", got)
	}
}
