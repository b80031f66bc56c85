package machine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

// onThreeMachines runs a test in virtual time on a sound cluster of a, b and c.
func onThreeMachines(t *testing.T, name string, managers int, test func(*testing.T, *history)) {
	t.Run(name, func(t *testing.T) {
		h := &history{
			simWorld: &simWorld{release: emptyRelease(t), context: contextRecord{name: "skein"}, connections: map[string]*server{}},
			random:   rand.New(rand.NewPCG(1, 0)),
		}
		synctest.Test(t, func(t *testing.T) {
			h.rentMachines()
			h.targets = h.own[:3]
			add := &addVerb{managers: managers}
			for _, s := range h.targets {
				s.lacksTun = false
				s.dropsUDP = false
				add.logins = append(add.logins, s.login())
			}
			if err := h.run(t.Context(), add, h); err != nil {
				t.Fatal(err)
			}
			test(t, h)
			if t.Failed() || h.broken != "" {
				t.Error(&h.log)
			}
		})
	})
}

func (h *history) run(ctx context.Context, v verb, out io.Writer) error {
	return newPlanner(h.simWorld, out, consent{yes: true}).run(ctx, v)
}

func (h *history) nodeOf(machine string) *simNode { return h.ours.node(h.names[machine].nodeID) }

func rebootOf(machine string) verb { return &rebootVerb{names: []string{machine}, timeout: time.Hour} }

// cue is a command's output. It has something happen when a text is printed.
type cue struct {
	world  *history
	text   string
	happen func()
}

func (c cue) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(c.text)) {
		c.world.mu.Lock()
		c.happen()
		c.world.mu.Unlock()
	}
	return c.world.Write(line)
}

// slowReader is a user who agrees to the plan after something else has happened.
type slowReader struct {
	*simWorld
	meanwhile func()
}

func (r slowReader) ask(string) (string, error) {
	r.meanwhile()
	return "yes", nil
}

func TestLeftoverLockHoldsNobodyForLong(t *testing.T) {
	for name, c := range map[string]struct {
		expiresIn, wait time.Duration
		recovered       string
	}{
		"of a killed command":       {expiresIn: 40 * time.Second, wait: 40 * time.Second},
		"expired":                   {expiresIn: -time.Second},
		"from a backup":             {expiresIn: lockTerm, recovered: "earlier"},
		"by a clock that was ahead": {expiresIn: 24 * time.Hour, wait: lockTerm},
	} {
		onThreeMachines(t, name, 3, func(t *testing.T, h *history) {
			now, _ := h.daemon(h.own[0].login()).clock(t.Context())
			label, _ := json.Marshal(lockRecord{ID: "other", Until: now.Add(c.expiresIn), Recovered: c.recovered})
			h.ours.labels[labelLock] = string(label)
			start := time.Now()
			var waited time.Duration
			err := h.run(t.Context(), rebootOf("b"), cue{h, "draining", func() { waited = time.Since(start) }})
			if err != nil || waited < c.wait || waited > c.wait+15*time.Second {
				t.Errorf("waited %v, want %v: %v", waited, c.wait, err)
			}
			if left := h.ours.labels[labelLock]; left != "" {
				t.Errorf("the lock stays: %s", left)
			}
		})
	}
}

func TestLock(t *testing.T) {
	onThreeMachines(t, "a dry run takes none", 3, func(t *testing.T, h *history) {
		before := h.ours.version
		err := newPlanner(h.simWorld, h, consent{planOnly: true}).run(t.Context(), rebootOf("b"))
		if err != nil || h.ours.version != before {
			t.Errorf("%d writes: %v", h.ours.version-before, err)
		}
	})
	onThreeMachines(t, "Ctrl-C releases it", 3, func(t *testing.T, h *history) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		err := h.run(ctx, rebootOf("b"), cue{h, "draining", cancel})
		if !errors.Is(err, context.Canceled) || h.ours.labels[labelLock] != "" {
			t.Errorf("labels %v: %v", h.ours.labels, err)
		}
	})
	onThreeMachines(t, "a forgotten prompt loses it", 3, func(t *testing.T, h *history) {
		reader := slowReader{h.simWorld, func() {
			if err := h.run(t.Context(), &removeVerb{name: "c"}, h); err != nil {
				t.Error(err)
			}
		}}
		err := newPlanner(reader, h, consent{}).run(t.Context(), &removeVerb{name: "b"})
		if !errors.Is(err, errLockLost) || !h.nodeOf("b").takesTasks() {
			t.Errorf("the outdated plan was acted on: %v", err)
		}
	})
	onThreeMachines(t, "it outlasts a long reboot of the only manager", 1, func(t *testing.T, h *history) {
		slowStart := func() {
			time.AfterFunc(bootTime/2, func() {
				h.mu.Lock()
				defer h.mu.Unlock()
				h.names["a"].servesAt = time.Now().Add(5 * lockTerm)
			})
		}
		if err := h.run(t.Context(), rebootOf("a"), cue{h, "a: rebooting", slowStart}); err != nil {
			t.Error(err)
		}
	})
	onThreeMachines(t, "a cluster that refuses it can be upgraded", 3, func(t *testing.T, h *history) {
		h.refusesLabels = true
		c := h.upgrade()
		if err := h.run(t.Context(), c.verb(), h); err != nil || !c.done() {
			t.Errorf("not upgraded: %v", err)
		}
	})
}

func TestChecksBeforeTheLastStep(t *testing.T) {
	onThreeMachines(t, "a manager dies during the drain", 3, func(t *testing.T, h *history) {
		err := h.run(t.Context(), rebootOf("b"), cue{h, "draining", func() { h.switchOff(h.names["c"]) }})
		h.settle()
		if err == nil || h.names["b"].boots > 0 || !h.nodeOf("b").takesTasks() {
			t.Errorf("%d boots, %s: %v", h.names["b"].boots, h.describeNodes(), err)
		}
	})
	onThreeMachines(t, "data arrives after the drain", 3, func(t *testing.T, h *history) {
		b := h.nodeOf("b")
		err := h.run(t.Context(), &removeVerb{name: "b", force: true}, cue{h, "b: becoming a worker", func() { b.volumes = []string{"pg"} }})
		if err == nil || b.gone() {
			t.Errorf("b has left with its data: %v", err)
		}
	})
	onThreeMachines(t, "the manager is drained", 1, func(t *testing.T, h *history) {
		h.nodeOf("a").spec.Availability = swarm.NodeAvailabilityDrain
		h.nodeOf("b").volumes = []string{"pg"}
		if err := h.run(t.Context(), &removeVerb{name: "b"}, h); err != nil || len(h.nodeOf("c").volumes) != 1 {
			t.Errorf("c has %v: %v", h.nodeOf("c").volumes, err)
		}
	})
}

func TestRestartGrace(t *testing.T) {
	labelsWith := func(grace string) map[string]string {
		return withLabel(swarm.Swarm{}, labelDownGrace, grace).Spec.Labels
	}
	for _, c := range []struct{ node, cluster, during string }{
		{during: "1m0s"},
		{cluster: "10s", during: "1m0s"},
		{cluster: "1h"},
		{node: "0s", cluster: "1h", during: "1m0s"},
		{node: "1m0s", during: "1m0s"},
		{node: "5m", during: "5m"},
	} {
		labels := labelsWith(c.node)
		for range 2 { // as after an interruption
			raiseGrace(labels, labelsWith(c.cluster))
		}
		if labels[labelDownGrace] != c.during {
			t.Errorf("%+v: raised to %v", c, labels)
		}
		changed := maps.Clone(labels)
		changed[labelDownGrace] = "7m"
		restoreGrace(labels)
		restoreGrace(changed)
		if !maps.Equal(labels, labelsWith(c.node)) || !maps.Equal(changed, labelsWith("7m")) {
			t.Errorf("%+v: restored to %v, and after the owner's change to %v", c, labels, changed)
		}
	}
	onThreeMachines(t, "any verb ends that of an interrupted upgrade", 3, func(t *testing.T, h *history) {
		raiseGrace(h.nodeOf("c").spec.Labels, nil)
		if err := h.run(t.Context(), rebootOf("b"), h); err != nil || h.nodeOf("c").spec.Labels[labelDownGrace] != "" {
			t.Errorf("c has %v: %v", h.nodeOf("c").spec.Labels, err)
		}
	})
}
