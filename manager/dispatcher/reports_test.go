package dispatcher_test

import (
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
)

func TestStoredErrorIsSafeToPrint(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		task := l.tasks("web", "w1")[0]
		p := l.dial("w1").hello(&api.Hello{})
		defer p.cancel()
		assigned(p)
		p.report(&api.TaskReport{TaskId: task, State: uint32(api.TaskFailed), Err: "\x1b[2Jno\nanswer from pg://shop:hunter2@db"})
		synctest.Sleep(time.Second)
		got, want := l.task(task).Status.Err, `\x1b[2Jno\nanswer from pg://shop:(hidden)@db`
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestActivityHidesCredentials(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		task := l.tasks("web", "w1")[0]
		p := l.dial("w1").hello(&api.Hello{})
		defer p.cancel()
		assigned(p)

		p.report(&api.TaskReport{TaskId: task, State: uint32(api.TaskStarting), Message: "no answer from pg://shop:hunter2@db"})
		synctest.Sleep(time.Second)

		got, want := l.front.Current().SoftState(task).GetMessage(), "no answer from pg://shop:(hidden)@db"
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
