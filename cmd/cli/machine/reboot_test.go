package machine

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

// interruptReboot kills a reboot while its machine is down, and waits for the machine.
func (h *history) interruptReboot(t *testing.T, machine string) {
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	err := h.run(ctx, rebootOf(machine), cue{h, "rebooting", func() { time.AfterFunc(bootTime/2, kill) }})
	h.settle()
	if err == nil || h.names[machine].boots != 1 || h.nodeOf(machine).takesTasks() {
		t.Fatalf("the reboot was not interrupted: %v\n%s", err, &h.log)
	}
}

func TestInterruptedRebootIsResumedOnlyWhileDrained(t *testing.T) {
	for meanwhile, want := range map[swarm.NodeAvailability]struct {
		boots        int
		availability swarm.NodeAvailability
	}{
		swarm.NodeAvailabilityDrain:  {1, swarm.NodeAvailabilityActive},
		swarm.NodeAvailabilityActive: {2, swarm.NodeAvailabilityActive},
		swarm.NodeAvailabilityPause:  {2, swarm.NodeAvailabilityPause},
	} {
		onThreeMachines(t, string(meanwhile), 3, func(t *testing.T, h *history) {
			h.interruptReboot(t, "b")
			b := h.nodeOf("b")
			b.spec.Availability = meanwhile
			if advice := unfinished(h.ours.show(b)); (advice != "") != (meanwhile == swarm.NodeAvailabilityDrain) {
				t.Errorf("other commands advise %q", advice)
			}
			err := h.run(t.Context(), rebootOf("b"), h)
			if err != nil || b.server.boots != want.boots || b.spec.Availability != want.availability || isRebooting(b) {
				t.Errorf("%d boots and %+v, want %+v: %v", b.server.boots, b.spec, want, err)
			}
		})
	}
}

func TestRebootKeepsTheQuorumBesideADeadManager(t *testing.T) {
	for name, markedDown := range map[string]bool{"just died": false, "marked down": true} {
		onThreeMachines(t, name, 3, func(t *testing.T, h *history) {
			h.switchOff(h.names["c"])
			if markedDown {
				h.settle()
			}
			err := h.run(t.Context(), &rebootVerb{names: []string{"b"}, force: true, timeout: time.Hour}, h)
			h.settle()
			if err == nil || h.names["b"].boots > 0 || !h.nodeOf("b").takesTasks() {
				t.Errorf("%d boots, %s: %v", h.names["b"].boots, h.describeNodes(), err)
			}
		})
	}
}

func TestRebootPlanWarnsOfTheQuorum(t *testing.T) {
	for nodes, want := range map[string]string{
		"A B C":      "",
		"A b":        "",
		"A B C -d":   "",
		"A -B C":     "",
		"A B":        "fewer than three",
		"A B -C":     "node c is down",
		"A B -C D E": "node c is down",
		"A b -C D":   "node c is down",
	} {
		p := plannerOf(nodes)
		var pl plan
		p.warnOfQuorum(&pl, p.nodes[1:2])
		if len(pl.summary) != min(len(want), 1) || !strings.Contains(strings.Join(pl.summary, ""), want) {
			t.Errorf("b of %q: got %q, want %q", nodes, pl.summary, want)
		}
	}
}
