package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"skein/runtime/aligned"
)

type countingPipeline struct {
	raft.AppendPipeline
	sent int
}

func (p *countingPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.sent++
	return nil, nil
}

func TestOnlyRepeatsAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wire := &countingPipeline{}
		p := quietPipeline{AppendPipeline: wire}
		for _, c := range []struct {
			name          string
			after         time.Duration
			entry, commit uint64
			entries, sent int
		}{
			{"the first", 0, 7, 7, 0, 1},
			{"a repeat", time.Millisecond, 7, 7, 0, 1},
			{"an entry", 0, 7, 7, 1, 2},
			{"after the entry", 0, 8, 7, 0, 3},
			{"its commit", 0, 8, 8, 0, 4},
			{"an early repeat", repeatEvery - 1, 8, 8, 0, 4},
			{"a late repeat", 1, 8, 8, 0, 5},
		} {
			time.Sleep(c.after)
			_, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: c.entry, LeaderCommitIndex: c.commit, Entries: make([]*raft.Log, c.entries)}, nil)
			if err != nil || wire.sent != c.sent {
				t.Fatalf("%s: %d were sent, want %d: %v", c.name, wire.sent, c.sent, err)
			}
		}
	})
}

func TestHeartbeatsEndBeforeTheLog(t *testing.T) {
	var g heartbeatGate
	holdsClose := false
	g.pass(0, func() { holdsClose = !g.mu.TryLock() })
	if !holdsClose {
		t.Fatal("close would not wait for a heartbeat under way")
	}
	g.close()
	g.pass(0, func() { t.Error("a heartbeat is handled after close") })
}

func TestRestDelaysNoEntryAndNoCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wire, r := &countingPipeline{}, &rest{}
		p := quietPipeline{AppendPipeline: wire, rest: r}
		repeat := func(entry, commit uint64, want time.Duration, sent int) {
			t.Helper()
			begun, before := time.Now(), wire.sent
			_, _ = p.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: entry, LeaderCommitIndex: commit}, nil)
			if got := time.Since(begun); got != want || wire.sent-before != sent {
				t.Fatalf("entry %d, commit %d: rested %v and sent %d, want %v and %d", entry, commit, got, wire.sent-before, want, sent)
			}
		}
		r.lead(true)
		r.appended(7)
		for _, commit := range []uint64{6, 7} {
			repeat(7, commit, 0, 1)
			time.Sleep(repeatEvery)
			repeat(7, commit, 0, 1)
			repeat(7, commit, time.Duration(commit-6)*aligned.Next(repeatIdle), int(commit-6)) // only when all is committed
		}
		time.AfterFunc(time.Millisecond, r.interrupt)
		repeat(7, 7, time.Millisecond, 1)
		time.AfterFunc(time.Millisecond, func() { r.lead(false) })
		repeat(7, 7, time.Millisecond, 0)
		repeat(7, 7, 0, 0)
		r.lead(true)
		time.AfterFunc(time.Millisecond, func() { r.appended(8) })
		repeat(7, 7, time.Millisecond, 0)
		repeat(7, 7, 0, 0) // raft made this request before the entry came
	})
}

// TestHeartbeatOfARecoveredCluster: managers of older versions send one, in a term that is the time of the recovery, to depose the living leader.
func TestHeartbeatOfARecoveredCluster(t *testing.T) {
	bubble(t, func(t *testing.T, h *hub) {
		living, drill := h.bootstrapped(t, "living"), h.bootstrapped(t, "drill")
		term := living.Term()
		_, err := drill.heartbeat("living", "living", 1_700_000_000)
		if err == nil || !living.IsLeader() || living.Term() != term {
			t.Errorf("%v; leads: %v, in term %d, was %d", err, living.IsLeader(), living.Term(), term)
		}
		_, err = drill.heartbeat("living", "living", term+1)
		if err != nil || living.Term() == term {
			t.Errorf("a heartbeat of the next term: %v; term %d", err, living.Term())
		}
	})
}
