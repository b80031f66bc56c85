package relays

import (
	"testing"

	"skein/manager/api/relayed"
)

func TestTwoMeasurementsDecide(t *testing.T) {
	type measurements = [][]relayed.Pair
	ab, ac := []relayed.Pair{{A: "a", B: "b"}}, []relayed.Pair{{A: "a", B: "c"}}

	for _, test := range []struct {
		name     string
		measured measurements
		want     string
		isClear  bool
	}{
		{name: "a new leader"},
		{name: "all paths are direct", measured: measurements{nil}, isClear: true},
		{name: "relayed once", measured: measurements{nil, ab}},
		{name: "one restart after another", measured: measurements{ab, ac}},
		{name: "relayed twice", measured: measurements{ab, ab}, want: "a and b"},
		{name: "a relayed node restarts", measured: measurements{ab, ab, nil}},
		{name: "the port is opened", measured: measurements{ab, ab, nil, nil}, isClear: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			var w Watcher
			for _, pairs := range test.measured {
				w.note(pairs)
			}

			pairs, isClear := w.Found()
			if got := relayed.Names(pairs); got != test.want || isClear != test.isClear {
				t.Errorf("got %q, clear: %v", got, isClear)
			}
		})
	}
}
