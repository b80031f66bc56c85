package verbs

import (
	"maps"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestFieldsAsOptions(t *testing.T) {
	spec := swarm.Spec{Annotations: swarm.Annotations{Labels: map[string]string{"team": "a"}}, Raft: swarm.RaftConfig{HeartbeatTick: 1, ElectionTick: 10}}
	want := optionsOf(spec)
	want[logDriver], want[logOpt+"max-size"], want[electionTick] = "local", "5m", "20"
	if err := setOptions(&spec, maps.Clone(want)); err != nil || !maps.Equal(optionsOf(spec), want) {
		t.Fatalf("got %v, %v, want %v", optionsOf(spec), err, want)
	}
	if len(spec.Labels) != 1 || spec.Raft.ElectionTick != 20 || spec.TaskDefaults.LogDriver.Options["max-size"] != "5m" {
		t.Errorf("got %+v", spec)
	}
	if want[electionTick] = "0"; setOptions(&spec, want) == nil {
		t.Error("0 was taken, which the API ignores")
	}
}
