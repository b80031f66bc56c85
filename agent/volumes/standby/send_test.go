package standby

import (
	"testing"

	"skein/runtime/errkind"
	"skein/runtime/reason"
)

func TestRoundAtItsPauseLimitKeepsTheHashes(t *testing.T) {
	for name, c := range map[string]struct {
		fault error
		kept  bool
	}{
		"the pause reaches its limit": {reason.PauseLimit.Mark(errkind.Conflict("too slow")), true},
		"any other failure":           {errkind.Conflict("it ran meanwhile"), false},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.write("old")
			must(p.round())
			before := p.from.senders[0]
			p.write("newer")
			p.from.paused = func() error { return c.fault }
			if _, err := p.round(); err == nil || reason.Is(err, reason.PauseLimit) != c.kept {
				t.Fatalf("got %v", err)
			}
			p.from.paused = func() error { return nil }
			must(p.round())
			if kept := p.from.senders[0] == before; kept != c.kept {
				t.Errorf("the hashes were kept: %v", kept)
			}
			p.promote("newer")
		})
	}
}
