package supervisor

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"skein/runtime"
)

// leave closes the client and waits until a process has ended without one.
func (e *env) leave(pid int) {
	e.t.Helper()
	e.must(e.sup.Close())
	e.until(func() bool { return !processAlive(pid) })
	e.ensure()
}

// TestEndAfter: while nobody is connected the supervisor ends those containers that shall end then, with their signal and in their time, and
// no others; the exit is there for the next client.
func TestEndAfter(t *testing.T) {
	e := newEnv(t)
	one := 1
	soft, hard, frozen := e.config("soft", "term"), e.config("hard", "usr1"), e.config("frozen", "usr1")
	hard.StopTimeout = &one
	frozen.StopSignal = int(unix.SIGUSR1)
	pids := map[string]int{}
	for _, c := range []runtime.Config{soft, hard, frozen, e.config("later", "sleep"), e.config("never", "sleep"), e.config("revoked", "sleep")} {
		pids[c.ID] = e.start(c)
	}
	e.until(func() bool { return e.log(soft) != "" && e.log(hard) != "" && e.log(frozen) != "" })
	e.must(e.sup.Pause(e.ctx, "frozen"))
	for id, after := range map[string]time.Duration{"soft": time.Millisecond, "hard": time.Millisecond, "frozen": time.Millisecond, "later": time.Hour, "revoked": time.Millisecond} {
		e.must(e.sup.EndAfter(e.ctx, id, after))
	}
	e.must(e.sup.EndAfter(e.ctx, "revoked", 0))
	if err := e.sup.EndAfter(e.ctx, "none", 0); err == nil {
		t.Error("a container that does not exist was accepted")
	}
	for id, pid := range pids {
		if !processAlive(pid) {
			t.Errorf("%s ended though a client was connected", id)
		}
	}
	e.leave(pids["hard"]) // the last of them to end
	for id, code := range map[string]int{"soft": 7, "hard": 137, "frozen": 8} {
		if x := e.wait(id); x.Code != code || !x.Unattended || x.Err != "" {
			t.Errorf("%s: %+v, want code %d", id, x, code)
		}
	}
	for _, id := range []string{"later", "never", "revoked"} {
		if st, err := e.sup.State(e.ctx, id); err != nil || st.Status != runtime.Running {
			t.Errorf("%s: %+v %v", id, st, err)
		}
	}
	e.must(e.sup.Signal(e.ctx, "later", 9))
	if x := e.wait("later"); x.Unattended {
		t.Errorf("ended by its client: %+v", x)
	}
}

// TestEndAfterOutlives: the time is known to the next program of the supervisor, and to the next supervisor.
func TestEndAfterOutlives(t *testing.T) {
	e := newEnv(t)
	for id, change := range map[string]func(){"upgraded": e.upgrade, "killed": e.killSupervisor} {
		pid := e.start(e.config(id, "sleep"))
		e.must(e.sup.EndAfter(e.ctx, id, time.Millisecond))
		change()
		e.leave(pid)
		if x := e.wait(id); !x.Unattended { // which may be recorded after the process is gone
			t.Errorf("%s: %+v", id, x)
		}
	}
}

// TestEndAt: a container is killed at its deadline, frozen or not, though a client is connected.
func TestEndAt(t *testing.T) {
	e := newEnv(t)
	for _, id := range []string{"due", "frozen", "extended", "lifted"} {
		e.start(e.config(id, "sleep"))
	}
	e.must(e.sup.Pause(e.ctx, "frozen"))
	soon := Uptime() + 2*time.Second
	for _, step := range []struct {
		id string
		at time.Duration
	}{{"extended", soon}, {"extended", soon + time.Hour}, {"lifted", soon}, {"lifted", 0}, {"due", soon}, {"frozen", soon}} {
		e.must(e.sup.EndAt(e.ctx, step.id, step.at))
	}
	for _, id := range []string{"due", "frozen"} {
		if x := e.wait(id); x.Code != 137 || !x.Expired || Uptime() < soon {
			t.Errorf("%s: %+v, %v after its deadline", id, x, Uptime()-soon)
		}
	}
	for _, id := range []string{"extended", "lifted"} {
		if st, err := e.sup.State(e.ctx, id); err != nil || st.Status != runtime.Running {
			t.Errorf("%s: %+v %v", id, st, err)
		}
	}
	e.must(e.sup.Create(e.ctx, e.config("late", "sleep")))
	e.must(e.sup.EndAt(e.ctx, "late", soon))
	if _, err := e.sup.Start(e.ctx, "late"); err == nil {
		t.Error("a container was started after its deadline")
	}
}
