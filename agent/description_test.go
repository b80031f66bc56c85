package agent

import (
	"io"
	"log/slog"
	"testing"
)

func TestANewDescriptionKeepsTheLeader(t *testing.T) {
	a := &Agent{cfg: Config{Log: slog.New(slog.DiscardHandler)}}

	a.disconnected("leader", true, errDescription)
	if !a.status.KnowsLeader() {
		t.Error("requests to the leader fail between the two sessions")
	}

	a.disconnected("leader", false, io.EOF)
	if a.status.KnowsLeader() {
		t.Error("the leader is still trusted after it has failed to give a session")
	}
}
