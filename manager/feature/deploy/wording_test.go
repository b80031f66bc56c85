package deploy

import (
	"fmt"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// TestVerdictsGoByCodes wants the same end of each deploy when every message has other words.
func TestVerdictsGoByCodes(t *testing.T) {
	for edits, edit := range map[string]func(text, code *string){
		"as they are": nil,
		"reworded":    func(text, _ *string) { *text = fmt.Sprintf("%x", *text) },
	} {
		for _, c := range []struct {
			image, onFailure string
			state            project.State
			exit             int // of the task that the cause names; 0: it names none
		}{
			{"v2", "rollback", project.Succeeded, 0},
			{"crash", "rollback", project.RolledBack, 3},
			{"crash", "pause", project.Failed, 3},
			{"sick", "rollback", project.RolledBack, 137},
			{"hang", "pause", project.RolledBack, 0}, // a rolling update gets no more time, as a canary would
		} {
			t.Run(edits+" "+c.image+" "+c.onFailure, func(t *testing.T) {
				inEditedCluster(t, edit, func(cl *cluster) {
					good := shop(app("web", "v1", replicas(2), onFailure(c.onFailure)))
					cl.deploy(good, project.Succeeded)
					began := time.Now()
					d := cl.deploy(shop(app("web", c.image, replicas(2), onFailure(c.onFailure))), c.state)
					if c.state == project.RolledBack {
						cl.is(good)
					}
					if c.exit != 0 && (d.Cause.Task == "" || d.Cause.ExitCode == nil || *d.Cause.ExitCode != c.exit || time.Since(began) > time.Minute) {
						cl.Errorf("after %v the cause is %s, want a task with exit code %d at once", time.Since(began), ledger.Encode(d.Cause), c.exit)
					}
				})
			})
		}
	}
}
