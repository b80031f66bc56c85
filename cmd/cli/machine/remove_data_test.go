package machine

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
)

func TestFailedRemovalLeavesTheMachineAtWork(t *testing.T) {
	for _, test := range []struct {
		name     string
		volumes  []string
		arriving string // after the drain
		wantLeft []string
	}{
		{name: "the check refuses", volumes: []string{"pg", refusedVolume}, wantLeft: []string{"pg", refusedVolume}},
		{name: "a move fails", volumes: []string{"pg", unreadableVolume}, wantLeft: []string{unreadableVolume}},
		{name: "data arrives late", arriving: "pg", wantLeft: []string{"pg"}},
	} {
		onThreeMachines(t, test.name, 3, func(t *testing.T, h *history) {
			b := h.nodeOf("b")
			b.volumes = slices.Clone(test.volumes)
			arrive := func() { b.volumes = []string{test.arriving} }

			err := h.run(t.Context(), &removeVerb{name: "b"}, cue{h, "b: becoming a worker", arrive})
			if err == nil || b.gone() {
				t.Fatalf("b has left with its data: %v", err)
			}
			if b.spec.Availability != swarm.NodeAvailabilityActive || !slices.Equal(b.volumes, test.wantLeft) {
				t.Errorf("b is %q with %q, want it active with %q", b.spec.Availability, b.volumes, test.wantLeft)
			}
		})
	}
}

func TestSpareOfAFolderDoesNotStopARemoval(t *testing.T) {
	onThreeMachines(t, "after a restore", 1, func(t *testing.T, h *history) {
		b := h.nodeOf("b")
		b.volumes = []string{folderSpare}
		if err := h.run(t.Context(), &removeVerb{name: "b"}, h); err != nil || h.ours.node(b.id) != nil {
			t.Errorf("b is not removed: %v", err)
		}
	})
}

func TestRefusalForAnOutsidePathNamesTheWaysOut(t *testing.T) {
	onThreeMachines(t, "in use", 1, func(t *testing.T, h *history) {
		h.nodeOf("b").volumes = []string{outsidePath}

		err := h.run(t.Context(), &removeVerb{name: "b"}, h)
		for _, want := range []string{":ro", "skein.volume.home=off", "skein volume rm --node b /mnt/media"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q in it", err, want)
			}
		}
	})
}

func TestWaysBack(t *testing.T) {
	p := &planner{}
	p.nodes = []swarm.Node{{ID: "up", Status: swarm.NodeStatus{State: swarm.NodeStateReady}}, {ID: "down"}}
	standbyOn := func(id string) *volume.Standby { return &volume.Standby{Node: id, NodeID: id} }
	saved := volume.History{Points: []volume.Point{{Kind: volume.LivePoint}, {Kind: volume.BackupPoint}}}

	for _, test := range []struct {
		name    string
		standby *volume.Standby
		history volume.History
		want    []string
	}{
		{name: "nothing", want: []string{"has no backup"}},
		{name: "both", standby: standbyOn("up"), history: saved, want: []string{`"skein volume failover --force pg"`, `"skein backup restore pg"`}},
		{name: "a dead standby", standby: standbyOn("down"), want: []string{"down too", "has no backup"}},
		{name: "a silent target", history: volume.History{Gaps: []string{"timeout"}}, want: []string{"cannot be listed: timeout"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := p.waysBack(volume.Volume{Name: "pg", Standby: test.standby}, test.history)
			if !slices.EqualFunc(got, test.want, strings.HasSuffix) {
				t.Errorf("got %q, want lines that end with %q", got, test.want)
			}
		})
	}
}
