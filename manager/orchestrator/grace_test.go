package orchestrator

import "testing"

func TestDefaultDownGrace(t *testing.T) {
	const noLabel = "cluster skein.node.down-grace; "
	for _, test := range []struct {
		name, setup, downFor string
		isKept               bool
	}{
		{name: "within ten seconds", setup: noLabel + "service web", downFor: "9s", isKept: true},
		{name: "after ten seconds", setup: noLabel + "service web", downFor: "11s"},
		{name: "the cluster asks for none", setup: "cluster skein.node.down-grace=0s; service web", downFor: "1s"},
		{name: "the service asks for none", setup: noLabel + "service web option=skein.node.down-grace=0s", downFor: "1s"},
	} {
		t.Run(test.name, func(t *testing.T) {
			sc := playCommands(t, nil, "node a; "+test.setup+"; agents; node b; node a down; advance "+test.downFor)

			if isKept := len(sc.tasks()) == 1; isKept != test.isKept {
				t.Errorf("the task has no successor: %v, want %v", isKept, test.isKept)
			}
		})
	}
}
