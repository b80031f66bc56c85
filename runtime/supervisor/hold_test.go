package supervisor

import (
	"testing"
	"time"

	"skein/runtime"
)

func TestAHoldEndsWithTheLastClient(t *testing.T) {
	e := newEnv(t)
	e.start(e.config("held", "sleep"))
	e.start(e.config("paused", "sleep"))
	witness := e.start(e.config("witness", "sleep")) // its end shows that the supervisor has been alone
	e.must(e.sup.Hold(e.ctx, "held"))
	e.must(e.sup.Hold(e.ctx, "paused"))
	e.must(e.sup.Resume(e.ctx, "paused"))
	e.must(e.sup.Pause(e.ctx, "paused"))
	e.must(e.sup.EndAfter(e.ctx, "witness", time.Millisecond))
	is := func(id string, want runtime.Status) bool {
		st, err := e.sup.State(e.ctx, id)
		return err == nil && st.Status == want
	}
	if !is("held", runtime.Paused) {
		t.Error("the hold has ended though a client was connected")
	}
	e.leave(witness)
	e.until(func() bool { return is("held", runtime.Running) })
	if !is("paused", runtime.Paused) {
		t.Error("a plain pause has ended")
	}
}
