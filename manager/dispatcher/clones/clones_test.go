package clones

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
)

var (
	original = Machine{"10.0.0.1", "10.0.0.1:2377"}
	other    = Machine{"10.0.0.2", "10.0.0.2:2377"}
)

func term(t *testing.T, test func(g *Guard, admit func(m Machine, want bool) (Session, error))) {
	synctest.Test(t, func(t *testing.T) {
		g := &Guard{}
		g.Begin()
		test(g, func(m Machine, want bool) (Session, error) {
			t.Helper()
			s, err := g.Admit("n", m, original.Advertised, false)
			if (err == nil) != want {
				t.Fatalf("%v: %v, want admitted: %v", m, err, want)
			}
			return s, err
		})
	})
}

func TestCloneIsRefusedAndNamed(t *testing.T) {
	term(t, func(g *Guard, admit func(Machine, bool) (Session, error)) {
		admit(other, false) // it is first after an election
		s, _ := admit(original, true)
		admit(other, false)
		time.Sleep(time.Second)
		s.Heard()
		_, err := admit(other, false)
		if !errdefs.IsAlreadyExists(err) || !slices.Equal(g.List(), []Clone{{"n", original.Advertised, other.Advertised}}) {
			t.Errorf("%v; clones: %v", err, g.List())
		}
		if !g.Elsewhere("n", other.Advertised) || g.Elsewhere("n", original.Advertised) {
			t.Error("the node is not known to be at the original's address")
		}
		s.End() // the original restarts
		time.Sleep(10 * time.Second)
		admit(other, false)
		s, _ = admit(original, true)
		s.End() // for good
		time.Sleep(remembered / 2)
		admit(other, false)
		time.Sleep(remembered / 2)
		admit(other, true)
		if len(g.List()) != 0 {
			t.Errorf("clones without an original: %v", g.List())
		}
	})
}

func TestNodeThatMovedIsNoClone(t *testing.T) {
	term(t, func(g *Guard, admit func(Machine, bool) (Session, error)) {
		admit(Machine{Host: original.Host}, true)
		admit(original, true) // upgraded
		admit(other, false)
		time.Sleep(silent)
		s, _ := admit(other, true)
		s.End()
		admit(original, true)
		if len(g.List()) != 0 {
			t.Errorf("clones: %v", g.List())
		}
	})
}

func TestCloneOfTheLeader(t *testing.T) {
	term(t, func(g *Guard, _ func(Machine, bool) (Session, error)) {
		for _, m := range []Machine{other, {"127.0.0.1", original.Advertised}, other} {
			time.Sleep(10 * time.Second)
			_, err := g.Admit("n", m, original.Advertised, true)
			if (err != nil) != (m == other) {
				t.Errorf("%v: %v", m, err)
			}
		}
		if len(g.List()) != 1 {
			t.Errorf("clones: %v", g.List())
		}
	})
}
