package agent

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/runtime/immutable"
)

func TestAwaitPath(t *testing.T) {
	const never = time.Hour
	serving := &api.TaskEndpoint{NodeIndex: 2, State: "ready"}
	for _, c := range []struct {
		name                  string
		other                 *api.TaskEndpoint
		answers, judged, want time.Duration
	}{
		{"a sound tunnel", serving, 0, never, 0},
		{"it heals", serving, 2 * time.Second, never, 2 * time.Second},
		{"the leader blames this node", serving, never, 8 * time.Second, 8 * time.Second},
		{"the leader blames nobody", serving, never, never, judgedWithin},
		{"the other node is down", &api.TaskEndpoint{NodeIndex: 2, State: "lost"}, never, never, 0},
		{"the other node is cut off", &api.TaskEndpoint{NodeIndex: 2, State: "ready", CutOff: true}, never, never, 0},
		{"the old task is here", &api.TaskEndpoint{NodeIndex: 1, State: "ready"}, never, never, 0},
		{"another service", &api.TaskEndpoint{NodeIndex: 2, State: "ready", ServiceId: "db"}, never, never, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			current := func() (Tables, bool) {
				own := &api.TaskEndpoint{NodeIndex: 1, CutOff: time.Since(began) >= c.judged}
				return Tables{NodeIndex: 1, Mesh: Table{Endpoints: immutable.From(map[string]*api.TaskEndpoint{"new": own, "old": c.other})}}, true
			}
			gate := gatedController{a: &api.Assignment{TaskId: "new"}, tables: &applier{current: current}}
			gate.newlySilent = func(context.Context, []uint32, time.Duration) bool { return time.Since(began) < c.answers }
			err := gate.awaitPath(t.Context())
			if waited := time.Since(began).Truncate(time.Second); err != nil || waited != c.want {
				t.Errorf("%s: waited %v, %v; want %v", c.name, waited, err, c.want)
			}
		})
	}
}
