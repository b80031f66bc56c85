package supervisor

import (
	"fmt"
	"log/slog"
	"os"
	goruntime "runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestActivityOf(t *testing.T) {
	for states, want := range map[string]activity{"SSS": idle, "ttt": idle, "TTT": suspended, "TDT": suspended, "SRS": busy, "SSD": busy, "Z": busy, "": busy} {
		if got := activityOf(states); got != want {
			t.Errorf("%q: got %v, want %v", states, got, want)
		}
	}
}

func (e *env) watchdog(mayReplace func() bool) *Watchdog {
	d := NewWatchdog(e.cfg.SocketPath, mayReplace, slog.Default())
	d.lookEvery = 10 * time.Millisecond
	e.must(d.Ping(e.ctx))
	return d
}

func (e *env) suspend(pid int) {
	e.must(unix.Kill(pid, unix.SIGSTOP))
	e.until(func() bool { return strings.Trim(threadStates(pid), "T") == "" })
}

func TestSuspendedSupervisorIsResumed(t *testing.T) {
	e := newEnv(t)
	d := e.watchdog(func() bool { return false })
	pid := e.supervisorPID()
	e.suspend(pid)
	e.must(d.Ping(e.ctx))
	if e.supervisorPID() != pid {
		t.Error("it was replaced")
	}
}

// hang stops all threads of a process as a debugger does, so that SIGCONT does not help.
func (e *env) hang(pid int) (release func()) {
	seized := make(chan struct{})
	released := make(chan struct{})
	go func() {
		// The tracer is this thread, which ends with the goroutine.
		goruntime.LockOSThread()
		for strings.Trim(threadStates(pid), "t") != "" && e.ctx.Err() == nil {
			threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
			for _, thread := range threads {
				tid, _ := strconv.Atoi(thread.Name())
				if unix.PtraceSeize(tid) == nil {
					_ = unix.PtraceInterrupt(tid) // The loop checks the result.
				}
			}
		}
		close(seized)
		<-released
	}()
	<-seized
	return func() { close(released) }
}

func TestHungSupervisorIsReplacedOnceAnotherCanStart(t *testing.T) {
	e := newEnv(t)
	asParent(e)
	box := e.start(e.config("box", "sleep"))
	const refusals = 3
	asked := 0
	d := e.watchdog(func() bool {
		asked++
		return asked > refusals
	})
	hung := e.supervisorPID()
	release := e.hang(hung)
	err := d.Ping(e.ctx)
	release()
	if err == nil || asked <= refusals {
		t.Fatalf("the ping has ended with %v, after %d of %d refusals", err, asked, refusals)
	}
	state, err := e.sup.State(e.ctx, "box")
	e.must(err)
	if e.supervisorPID() == hung || state.Pid != box || dead(box) {
		t.Errorf("want another supervisor and the same container, got %+v", state)
	}
}

func TestDeadlineHoldsWhileTheSupervisorIsStalled(t *testing.T) {
	e := newEnv(t)
	pids := map[string]int{}
	for _, id := range []string{"expired", "renewed", "lifted"} {
		pids[id] = e.start(e.config(id, "sleep"))
	}
	stalled := e.supervisorPID()
	e.suspend(stalled)
	c := e.sup.(*client)
	c.setBackstop("renewed", Uptime())
	c.setBackstop("renewed", Uptime()+time.Hour)
	c.setBackstop("lifted", Uptime())
	c.setBackstop("lifted", 0)
	go func() { _ = c.EndAt(e.ctx, "expired", Uptime()+100*time.Millisecond) }()
	e.until(func() bool { return dead(pids["expired"]) })
	e.must(unix.Kill(stalled, unix.SIGCONT))
	if dead(pids["renewed"]) || dead(pids["lifted"]) {
		t.Error("a container was killed for a deadline that it no longer had")
	}
}
