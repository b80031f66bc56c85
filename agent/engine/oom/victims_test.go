package oom

import (
	"strings"
	"testing"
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
			if got := strings.Join(victims(test.tasks), " "); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
