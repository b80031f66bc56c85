package raft

// These histories lead into flaws of hashicorp/raft, which package consensus has to keep from doing harm.

import (
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/consensus"
)

// A deposed leader hears its successor's first heartbeat while a write is on its way to Raft. If it appended that write under the new
// term, the entry would pass for the successor's own, and nothing would ever replace it.
func TestDeposedLeaderAppendsNothingInTheNewTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		voters := startVoters(t, 3)
		deposed, successor := voters[0], voters[1]
		deposed.statfs.freeze()
		outcome := make(chan error, 1)
		go func() { outcome <- deposed.write("late") }()
		synctest.Wait()

		deposed.fabric.setCut(deposed.name, true)
		successor.receiveLeadership(deposed)
		deposed.receiveHeartbeat(successor, successor.Term())
		deposed.statfs.thaw()
		if err := <-outcome; err == nil {
			t.Error("the deposed leader has acknowledged a write")
		}

		deposed.fabric.setCut(deposed.name, false)
		must(t, successor.write("next"))
		time.Sleep(30 * time.Second)
		for _, v := range voters {
			if v.store.Hash() != successor.store.Hash() {
				t.Errorf("%s at version %d differs from the leader at version %d", v.name, v.store.Version(), successor.store.Version())
			}
		}
	})
}

// The second of two transfers to a follower whose replication hangs never ends if the leadership is lost meanwhile. In each later term
// of that manager, Raft refuses all writes, while its heartbeats keep the others from an election.
func TestLeaderWithAStuckTransferExits(t *testing.T) {
	defer func() {
		// The transfer's goroutines never end, which synctest reports by a panic. One inside the bubble would not arrive here.
		if recover() == nil {
			t.Error("no transfer got stuck: if the library is mended, remove this test and consensus.ExitStuck")
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		voters := startVoters(t, 2)
		leader, follower := voters[0], voters[1]
		follower.disk.freeze()
		go func() { _ = leader.write("pending") }() // It fails with the leadership.
		time.Sleep(11 * time.Second)                // Raft gives its pipeline up, and waits for the answer to a single request.
		for range 2 {
			if err := leader.TransferLeadership(t.Context()); err == nil {
				t.Fatal("a follower that lacks an entry was given the leadership")
			}
			synctest.Wait()
		}
		leader.receiveHeartbeat(follower, leader.Term()+1)
		_ = leader.TransferLeadership(t.Context()) // Raft's main goroutine has left the old term when it refuses this.
		follower.disk.thaw()
		synctest.Wait()
		leader.receiveLeadership(follower)

		time.Sleep(30 * time.Second)
		if code := leader.exitCode.Load(); code != consensus.ExitStuck {
			t.Errorf("exit code %d, want %d; leads: %v; a write gets: %v", code, consensus.ExitStuck, leader.IsLeader(), leader.write("next"))
		}
	})
}

// A leader with a full disk must not repeat transfers to a follower whose replication hangs, as in the history above.
func TestStepDownPassesOverAFollowerThatLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		voters := startVoters(t, 3)
		leader, lagging, current := voters[0], voters[1], voters[2]
		lagging.disk.freeze()
		must(t, leader.write("missed"))
		leader.disk.report(api.NodeCondition_DISK_FULL)
		synctest.Wait()
		if err := leader.write("meanwhile"); err != nil {
			t.Errorf("a transfer to the lagging follower has begun: %v", err)
		}
		time.Sleep(3 * time.Second)
		if !current.IsLeader() {
			t.Errorf("%s leads, want %s", current.LeaderID(), current.name)
		}
	})
}
