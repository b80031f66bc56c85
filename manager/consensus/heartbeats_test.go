package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestFastPathIsOnlyForAFollowersOwnTerm(t *testing.T) {
	for _, c := range []struct {
		name       string
		toLeader   bool
		termOffset int
		electing   bool // Raft is writing the next term, and does not show it yet
		wantFast   bool
	}{
		{name: "a follower's own term", wantFast: true},
		{name: "an earlier term", termOffset: -1},
		{name: "a later term", termOffset: 1},
		{name: "the term that is being left", electing: true},
		{name: "the term that is being written", electing: true, termOffset: 1},
		{name: "a leader's own term", toLeader: true},
		{name: "a leader's successor", toLeader: true, termOffset: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, h *hub) {
				managers := h.three(t)
				receiver := managers[1]
				if c.toLeader {
					receiver = managers[0]
				}
				if c.electing {
					receiver.beats.enterTerm(receiver.Term() + 1)
				}
				request := &raft.AppendEntriesRequest{
					RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
					Term:      uint64(int(receiver.Term()) + c.termOffset),
				}
				answers := make(chan raft.RPCResponse, 1)
				fast := false
				receiver.receiveHeartbeat(raft.RPC{Command: request, RespChan: answers}, func(rpc raft.RPC) {
					fast = true
					receiver.beats.enterTerm(request.Term) // as Raft does if the follower has just become a candidate
					rpc.Respond(nil, nil)
				})
				if answer := <-answers; answer.Error != nil || fast != c.wantFast {
					t.Errorf("took the fast path: %v, want %v; error: %v", fast, c.wantFast, answer.Error)
				}
			})
		})
	}
}
