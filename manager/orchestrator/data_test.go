package orchestrator

import "testing"

func TestDataGrace(t *testing.T) {
	const withGrace = "volume=pg option=skein.node.down-grace="
	tests := []struct {
		name, options, downFor string
		isKept                 bool
	}{
		{name: "no data", downFor: "10s"},
		{name: "within two minutes", options: "volume=pg", downFor: "119s", isKept: true},
		{name: "after two minutes", options: "volume=pg", downFor: "121s"},
		{name: "a label asks for less", options: withGrace + "30s", downFor: "119s", isKept: true},
		{name: "a label asks for more", options: withGrace + "5m", downFor: "299s", isKept: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			sc := playCommands(t, nil, "node a; service db "+test.options+"; agents; node b; node a down; advance "+test.downFor)

			if isKept := len(sc.tasks()) == 1; isKept != test.isKept {
				t.Errorf("the task has no successor: %v, want %v", isKept, test.isKept)
			}
		})
	}
}
