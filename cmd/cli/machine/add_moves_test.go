package machine

import (
	"testing"

	"skein/cmd/cli/remote"
)

// addAs adds a machine again under another SSH name, and returns the login that the cluster has then.
func (h *history) addAs(t *testing.T, s *server, sshName string) string {
	h.redirect(sshName, s)
	if err := h.run(t.Context(), &addVerb{logins: []remote.Machine{{User: "root", Host: sshName}}}, h); err != nil {
		t.Fatalf("%v\n%s", err, &h.log)
	}
	return h.ours.node(s.nodeID).spec.Labels[labelSSH]
}

// renumber gives a machine a new address, and leads its former SSH name to a stranger.
func (h *history) renumber(s *server, formerName string, daemonFollows bool) {
	if !daemonFollows {
		s.lostAddress = s.address
	}
	for range h.servers {
		s.address = s.address.Next()
	}
	h.redirect(formerName, h.names["foreign"])
	clear(h.connections)
	h.settle()
}

func TestMoveStoresTheLogin(t *testing.T) {
	for name, daemonFollows := range map[string]bool{"moved by the command": false, "moved by its daemon": true} {
		onThreeMachines(t, name, 3, func(t *testing.T, h *history) {
			s := h.names["a"]
			for _, move := range []struct{ from, to string }{{"a", "d"}, {"d", "e"}} {
				h.renumber(s, move.from, daemonFollows)
				if stored := h.addAs(t, s, move.to); stored != "root@"+move.to || h.nodeOf(move.to).address != s.address {
					t.Errorf("%+v: the cluster has %s at %s", move, stored, h.nodeOf(move.to).address)
				}
			}
		})
	}
	onThreeMachines(t, "a colleague's alias is no move", 3, func(t *testing.T, h *history) {
		if stored := h.addAs(t, h.names["b"], "d"); stored != "root@b" {
			t.Errorf("the cluster has %s", stored)
		}
	})
}

func TestColleagueFollowsAMove(t *testing.T) {
	for name, command := range map[string]func(*history) verb{
		"reboot":  func(*history) verb { return rebootOf("b") },
		"upgrade": func(h *history) verb { return h.upgrade().verb() },
	} {
		onThreeMachines(t, name, 3, func(t *testing.T, h *history) {
			colleague := cloneRecord(h.context)
			s := h.names["b"]
			h.renumber(s, "b", false)
			h.addAs(t, s, "d")
			h.context = colleague
			if err := h.run(t.Context(), command(h), h); err != nil {
				t.Error(err)
			}
		})
	}
}
