package cli

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/carotation"
)

func TestCARotationWarnings(t *testing.T) {
	var oneByOne []string
	for count := range 50 {
		oneByOne = append(oneByOne, strings.Repeat("d", count))
	}

	tests := []struct {
		name               string
		polls              []string // a letter for each awaited node: down or ready
		wantDown, wantSlow int
	}{
		{name: "nothing is awaited", polls: []string{"", "", ""}},
		{name: "a node that is down is named at once", polls: []string{"dr"}, wantDown: 1},
		{name: "steady progress", polls: []string{"rrr", "rr", "rr", "r", "r"}},
		{name: "a stall", polls: []string{"r", "r", "r", "r"}, wantSlow: 1},
		{name: "a slow node goes down", polls: []string{"r", "r", "r", "d"}, wantDown: 1, wantSlow: 1},
		{name: "a flapping node", polls: []string{"d", "d", "r", "d"}, wantDown: 1},
		{name: "a thousand nodes", polls: []string{strings.Repeat("d", 1000)}, wantDown: 1},
		{name: "nodes go down one by one", polls: oneByOne, wantDown: maxRotationWarnings},
	}
	states := map[rune]swarm.NodeState{'d': swarm.NodeStateDown, 'r': swarm.NodeStateReady}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var stderr strings.Builder
			watcher := rotationWatcher{stderr: &stderr}
			now := time.Unix(0, 0)
			for _, poll := range test.polls {
				var awaited []swarm.Node
				for i, letter := range poll {
					awaited = append(awaited, swarm.Node{ID: strconv.Itoa(i), Status: swarm.NodeStatus{State: states[letter]}})
				}
				watcher.observe(awaited, now)
				now = now.Add(rotationPatience / 2)
			}

			got := stderr.String()
			if strings.Count(got, carotation.DownAdvice) != test.wantDown || strings.Count(got, carotation.SlowAdvice) != test.wantSlow {
				t.Errorf("want %d warnings of down nodes and %d of slow ones, got:\n%s", test.wantDown, test.wantSlow, got)
			}
			if lines := strings.Count(got, "\n"); lines > 40 {
				t.Errorf("the warnings take %d lines", lines)
			}
		})
	}
}
