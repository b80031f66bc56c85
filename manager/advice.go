package manager

import (
	"fmt"
	"time"

	"github.com/containerd/errdefs"
)

// advice is what helps when this manager has known no leader for a while and the others do not come back; empty while it is alone. It says
// what would be lost, since clients that ask for a recovery cannot be asked back.
func (m *Manager) advice() string {
	node, err := m.node()
	if errdefs.IsFailedPrecondition(err) { // it stood down
		return "; " + err.Error()
	}
	if err != nil {
		return ""
	}
	peers, err := node.Peers()
	if err != nil || len(peers) < 2 {
		return ""
	}
	if node.QuorumAnswers(peers) {
		// The others may well have a leader, and a forced cluster would be a second one.
		return ". Enough managers answer this one, so it may be that they cannot reach it: try another manager"
	}
	e := node.Extent()
	age := "of an unknown time"
	if !e.Newest.IsZero() {
		age = fmt.Sprintf("made %v ago", time.Since(e.Newest).Round(time.Second))
	}
	return fmt.Sprintf(". If the other managers are lost for good, run \"docker swarm init --force-new-cluster\" on the one that has answered. "+
		"That makes a cluster of its state (its newest change was %s; later changes are lost, and %d entries that may not be committed are kept). "+
		"See \"A cluster that lost its quorum\" in docs/operate/recovery.md", age, e.Last-min(e.Last, e.Committed))
}
