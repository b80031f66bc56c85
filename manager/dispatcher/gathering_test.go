package dispatcher

import (
	"testing"
	"time"

	"skein/manager/api"
)

func TestWhichChangesAreGathered(t *testing.T) {
	for _, c := range []struct {
		from, to, sibling string
		gathered          bool
	}{
		{stateStarting, stateReady, stateReady, true},
		{stateDraining, "", stateReady, true},
		{stateStarting, stateReady, stateDraining, false},
		{"", stateStarting, stateReady, false},
		{stateWaiting, stateStarting, stateReady, false},
		{stateReady, stateDraining, stateReady, false},
		{stateReady, stateLost, stateReady, false},
		{stateReady, "", stateReady, false},
		{stateDraining, stateReady, stateReady, false},
	} {
		d := &Dispatcher{spread: newSpread()}
		set := func(task, state string) {
			if state == "" {
				d.spread.removeEndpoint(api.MeshTable, task)
			} else {
				d.spread.setEndpoint(api.MeshTable, &api.TaskEndpoint{TaskId: task, ServiceId: "web", State: state})
			}
		}
		set("sibling", c.sibling)
		set("task", c.from)
		d.sendTables(1)
		set("task", c.to)
		if got := d.gathers(time.Hour); got != c.gathered {
			t.Errorf("%+v: gathered is %v", c, got)
		}
	}
}
