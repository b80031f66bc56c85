package orchestrator

import (
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

func TestGlobalSingletonMoves(t *testing.T) {
	const move = "service web constraint=node.id==b"
	tests := []struct {
		name, commands string
		mayStart       bool
	}{
		{name: "the old task still stops", commands: move},
		{name: "a new leader", commands: move + "; leader"},
		{name: "by labels", commands: "node a label.edge=no; node b label.edge=yes"},
		{name: "the old task has ended", commands: move + "; status web.a shutdown", mayStart: true},
		{name: "its node has died", commands: move + "; node a down", mayStart: true},
		{name: "start-first", commands: move + " u.order=start-first", mayStart: true},
		{name: "to several nodes", commands: "service web constraint=node.id!=a", mayStart: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			const start = "node a label.edge=yes; node b; node c; service web global constraint=node.labels.edge==yes; agents;"
			sc := playCommands(t, nil, start+test.commands)

			starts := func(task *store.Task) bool { return task.NodeID == "b" && task.Desired == api.TaskRunning }
			if got := sc.count("web", starts) == 1; got != test.mayStart {
				t.Errorf("the new task may start: %v, want %v:\n%s", got, test.mayStart, sc.out.String())
			}
		})
	}
}
