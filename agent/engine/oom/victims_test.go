package oom

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestVictims(t *testing.T) {
	hit := observed{slot: "web.2", hasNewKill: true, isSpare: true}
	tests := []struct {
		name  string
		tasks map[string]observed
		want  string
	}{
		{"a spare replica", map[string]observed{"a": {slot: "web.1"}, "b": hit}, "b"},
		{"an only replica", map[string]observed{"a": {hasNewKill: true}}, ""},
		{"at its own limit", map[string]observed{"a": {hasNewKill: true, isSpare: true, reachedLimit: true}}, ""},
		{"an earlier kill", map[string]observed{"a": {kills: 3, isSpare: true}}, ""},
		{"old and new of an update", map[string]observed{"a": hit, "b": hit}, ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := strings.Join(victims(test.tasks, false), " "); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestVictimsOfThrashing(t *testing.T) {
	older := observed{slot: "web.2", isSpare: true, startedAt: time.Unix(1, 0)}
	newer := observed{slot: "web.3", isSpare: true, startedAt: time.Unix(2, 0)}
	database := observed{slot: "db.1", startedAt: time.Unix(3, 0)}

	tests := []struct {
		name  string
		tasks map[string]observed
		want  string
	}{
		{"the newest spare", map[string]observed{"a": older, "b": newer, "c": database}, "b"},
		{"no spare", map[string]observed{"c": database}, ""},
		{"old and new of an update", map[string]observed{"a": newer, "b": newer}, ""},
		{"the kernel has chosen", map[string]observed{"a": {isSpare: true, hasNewKill: true}, "b": newer}, "a"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := victims(test.tasks, true); !slices.Equal(got, strings.Fields(test.want)) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
