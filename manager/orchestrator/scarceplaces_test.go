package orchestrator

import (
	"testing"

	"skein/manager/api"
	"skein/manager/store"
	"skein/test/known"
)

// The first slot loses its node in the middle of its handover, and the only other place is that of the second.
func TestParallelismWithScarcePlaces(t *testing.T) {
	sc := playCommands(t, nil, "node a; node b; service web replicas=2 hostport=80; agents; lineage; service web image=v2; node a down")

	var broken []string
	stays := func(task *store.Task) bool { return task.State == api.TaskRunning && task.Desired == api.TaskRunning }
	if sc.count("web", stays) == 0 {
		broken = append(broken, "no more slots are down than the parallelism allows")
	}

	if rules := known.Unexpected(t, broken...); len(rules) > 0 {
		t.Errorf("broken: %v\n%s", rules, sc.out.String())
	}
}
