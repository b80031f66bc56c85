package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/buildkit/client"
)

func TestNoteworthy(t *testing.T) {
	for name, c := range map[string]struct {
		step  client.SolveStatus
		takes time.Duration
		shown int
	}{
		"cached": {},
		"slow":   {takes: time.Minute, shown: 3},
		"prints": {step: client.SolveStatus{Logs: []*client.VertexLog{{}}}, shown: 3},
		"fails":  {step: client.SolveStatus{Vertexes: []*client.Vertex{{Error: "no"}}}, shown: 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			status := make(chan *client.SolveStatus, 3)
			status <- &client.SolveStatus{}
			status <- &c.step
			status <- &client.SolveStatus{}
			time.AfterFunc(c.takes, func() { close(status) })
			shown := 0
			if all := noteworthy(status); all != nil {
				for range all {
					shown++
				}
			}
			if shown != c.shown {
				t.Errorf("%s: %d shown, want %d", name, shown, c.shown)
			}
		})
	}
}
