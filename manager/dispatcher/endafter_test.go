package dispatcher_test

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/setting"
)

// live begins a session that lasts until the test's end.
func (l *lab) live(node string) (p *peer, end func()) {
	p = l.dial(node).hello(&api.Hello{})
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Second):
				_ = p.s.Send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}}) // its failure ends what is received, too
			}
		}
	}()
	return p, func() { close(done); p.cancel() }
}

// An agent hears when a task shall end without a daemon, and again when that changes: another node comes, the service's label is another.
func TestEndAfterIsTold(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		task := l.tasks("web", "w1")[0]
		p, end := l.live("w1")
		defer end()
		after := func(want time.Duration) {
			t.Helper()
			assignment(p, task, func(a *api.Assignment) bool { return time.Duration(a.EndAfter) == want })
		}
		after(0)
		l.node("w2")
		_, leave := l.live("w2")
		defer leave()
		const grace = 10 * time.Second
		after(24*time.Hour + grace)
		l.relabel("web", map[string]string{setting.EndAfter.Name: "90s"})
		after(90*time.Second + grace)
		l.relabel("web", map[string]string{setting.EndAfter.Name: "off"})
		after(0)
	})
}
