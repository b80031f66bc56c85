package oom

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/runtime"
)

func TestVictims(t *testing.T) {
	hit := observed{slot: "web.2", hasNewKill: true, isExtra: true}
	tests := []struct {
		name  string
		tasks map[string]observed
		want  string
	}{
		{"an extra replica", map[string]observed{"a": {slot: "web.1"}, "b": hit}, "b"},
		{"an only replica", map[string]observed{"a": {hasNewKill: true}}, ""},
		{"at its own limit", map[string]observed{"a": {hasNewKill: true, isExtra: true, reachedLimit: true}}, ""},
		{"an earlier kill", map[string]observed{"a": {kills: 3, isExtra: true}}, ""},
		{"old and new of an update", map[string]observed{"a": hit, "b": hit}, ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			k, killed := newTestKiller(test.tasks)
			k.chooseAndEnd(t.Context(), false)

			if got := strings.Join(*killed, " "); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// signalRecorder is a supervisor that can only be asked to kill.
type signalRecorder struct {
	runtime.Supervisor
	killed []string
}

func (r *signalRecorder) Signal(_ context.Context, id string, _ int) error {
	r.killed = append(r.killed, id)
	return nil
}

// newTestKiller is for a node with 1,000 bytes of memory.
func newTestKiller(tasks map[string]observed) (k *killer, killed *[]string) {
	recorder := &signalRecorder{}
	s := New(Config{Supervisor: recorder, TotalMemory: func() int64 { return 1000 }, Logger: slog.New(slog.DiscardHandler)})
	return &killer{Service: s, tasks: tasks}, &recorder.killed
}

func TestVictimsOfThrashing(t *testing.T) {
	first := observed{service: "web", slot: "web.1", memory: 50}
	older := observed{service: "web", slot: "web.2", memory: 50, isExtra: true, startedAt: time.Unix(1, 0)}
	newer := observed{service: "web", slot: "web.3", memory: 50, isExtra: true, startedAt: time.Unix(2, 0)}
	database := observed{service: "db", slot: "db.1", memory: 500, startedAt: time.Unix(3, 0)}
	worker := observed{service: "queue", slot: "queue.2", memory: 15, isExtra: true, startedAt: time.Unix(4, 0)}

	tests := []struct {
		name       string
		tasks      map[string]observed
		buildSteps string
		want       string // one for each round
	}{
		{"the newest extra replica", map[string]observed{"a": older, "b": newer, "c": database}, "", "b"},
		{"no extra replica", map[string]observed{"c": database}, "", ""},
		{"old and new of an update", map[string]observed{"a": newer, "b": newer}, "", ""},
		{"the kernel has chosen", map[string]observed{"a": {isExtra: true, hasNewKill: true}, "b": newer, "c": first}, "step", "a"},
		{"only a small service", map[string]observed{"a": worker, "c": database}, "", ""},
		{"the first replica counts for its service", map[string]observed{"a": worker, "b": older, "c": first}, "", "b"},
		{"build steps go first", map[string]observed{"a": older, "b": newer}, "step1 step2", "step2 step1 b"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			k, killed := newTestKiller(test.tasks)
			withdrawals := map[string]func() bool{}
			for id := range strings.FieldsSeq(test.buildSteps) {
				withdrawals[id] = k.OfferBuildStep(id)
			}

			want := strings.Fields(test.want)
			for range max(len(want), 1) {
				k.chooseAndEnd(t.Context(), true)
			}

			if !slices.Equal(*killed, want) {
				t.Errorf("got %q, want %q", *killed, want)
			}
			for id, withdraw := range withdrawals {
				if wasEnded := withdraw(); wasEnded != slices.Contains(want, id) {
					t.Errorf("%s is told that it was ended: %v", id, wasEnded)
				}
			}
			if k.hasPossibleVictim() {
				t.Error("a withdrawn step is still watched")
			}
		})
	}
}

func TestAppsMayRecoverFromABuild(t *testing.T) {
	k, killed := newTestKiller(map[string]observed{"web": {memory: 200, isExtra: true}})
	k.OfferBuildStep("step")
	now := pressure{at: time.Now()}
	k.detector = thrashDetector{isExhausted: func() bool { return true }, last: now}

	for range 29 {
		now.at = now.at.Add(time.Second)
		now.stalled += time.Second
		k.chooseAndEnd(t.Context(), k.detector.needsVictim(now))
	}

	if !slices.Equal(*killed, []string{"step"}) {
		t.Errorf("29 seconds of thrashing have ended %q", *killed)
	}
}
