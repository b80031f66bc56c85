package machine

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/swarm"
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
