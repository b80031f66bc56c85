package dispatcher_test

import (
	"testing"
	"time"

	"skein/manager/api"
)

// A node that has lost power may have forgotten what it has confirmed.
func TestAConfirmedRunningTimeStays(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		task := l.tasks("web", "w1")[0]
		p := l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
		confirm := func(ran, want time.Duration) {
			t.Helper()
			report := running(task)
			report.Ran = int64(ran)
			p.report(report)
			time.Sleep(200 * time.Millisecond)
			if stored := time.Duration(l.task(task).Status.Ran); stored != want {
				t.Errorf("after a report of %v the store has %v, want %v", ran, stored, want)
			}
		}
		assignment(p, task, func(a *api.Assignment) bool { return len(a.Monitors) == 1 })
		confirm(5*time.Second, 5*time.Second)
		confirm(0, 5*time.Second)
	})
}
