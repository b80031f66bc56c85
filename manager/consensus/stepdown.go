package consensus

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"skein/manager/api"
)

const (
	// reviewEvery is how often a manager with an unfit disk compares itself with the others.
	reviewEvery = 2 * time.Second
	// transferWait bounds a transfer of the leadership. Raft itself gives up after an election timeout.
	transferWait = 2 * time.Second
	// abstainedElections is for how many election timeouts a manager with an unfit disk leaves the candidacy to the others.
	abstainedElections = 5
)

// stepDownLoop keeps a manager with an unfit disk out of the others' way. It does nothing while the node has no such condition.
func (n *Node) stepDownLoop(ctx context.Context) {
	for {
		conditions, changed := n.cfg.Conditions.Watch()
		n.reviewRole(ctx, conditions)
		var again <-chan time.Time
		if diskUnfit(conditions) || n.withdrawal.active() {
			again = time.After(reviewEvery)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) reviewRole(ctx context.Context, conditions api.Conditions) {
	if n.withdrawal.active() {
		// A condition outlasts its cause. The vote of this manager may be needed before then.
		if !diskUnfit(conditions) || n.LogHealth(ctx) != api.LogHealth_UNWRITABLE {
			n.rejoin()
		}
		return
	}
	// A follower whose disk is only full still does its part, thanks to the reserve.
	concerned := diskBroken(conditions) || (diskUnfit(conditions) && n.IsLeader())
	if !concerned || n.alone() {
		return
	}
	switch own := n.LogHealth(ctx); {
	case own == api.LogHealth_UNWRITABLE:
		if n.surveyOthers(ctx).canGoOnAlone() {
			n.withdrawal.begin()
			n.log.Warn("this manager cannot write its log: the others go on without it until it can", "why", conditions.String())
		}
	case n.IsLeader():
		n.transferToBetter(ctx, own, conditions.String())
	}
}

func (n *Node) rejoin() {
	// A term that was given up is never resumed, because the leader's parts number their messages within a term. Raft steps down by
	// itself as soon as its main goroutine runs again.
	steppedDown := func() bool { return n.raft.State() != raft.Leader }
	if n.withdrawal.endIf(steppedDown) {
		n.log.Info("this manager can write its log again, and rejoins the others")
	}
}

// transferToBetter hands the leadership to a manager that is strictly better off, so it never goes around among equals. It reports
// whether the leadership has gone, or is on its way.
func (n *Node) transferToBetter(ctx context.Context, own api.LogHealth_State, why string) bool {
	successor, found := n.chooseSuccessor(ctx, own)
	if !found {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, transferWait)
	defer cancel()
	err := wait(ctx, n.raft.LeadershipTransferToServer(raft.ServerID(successor.ID), raft.ServerAddress(successor.Addr)))
	if err == nil {
		n.log.Warn("handed the leadership to a manager with a better disk", "manager", successor.ID, "why", why)
	}
	return !n.IsLeader() || errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// chooseSuccessor returns the healthiest manager that is better off than this one and keeps up with the log. A transfer to one that lags
// would only hold up the writes, and a second one can hang for ever: see termBarrier.
func (n *Node) chooseSuccessor(ctx context.Context, own api.LogHealth_State) (successor Peer, found bool) {
	others := n.surveyOthers(ctx)
	slices.SortStableFunc(others, func(a, b peerHealth) int { return cmp.Compare(b.health, a.health) })
	for _, other := range others {
		if other.health > own && n.keepsUp(ctx, other.Peer) {
			return other.Peer, true
		}
	}
	return Peer{}, false
}

// keepsUp reports whether a follower gets the whole log in the time that Raft allows for a transfer.
func (n *Node) keepsUp(ctx context.Context, follower Peer) bool {
	ctx, cancel := context.WithTimeout(ctx, n.raft.ReloadableConfig().ElectionTimeout)
	defer cancel()
	return n.catchUp(ctx, "hand over the leadership", follower.ID, follower.Addr) == nil
}

// handOver reports whether another manager takes over from this one, whose disk is nearly full. That happens before the node counts as
// full. Only proposeLoop calls it.
func (n *Node) handOver(full error) bool {
	if time.Since(n.noSuccessorAt) < reviewEvery {
		return false
	}
	if !n.transferToBetter(context.Background(), api.LogHealth_NO_ROOM, full.Error()) {
		n.noSuccessorAt = time.Now()
		return false
	}
	return true
}

// abstains reports whether this manager should not stand for election now. It does stand once the others have had their chance: all may
// be unfit, or it may be the only one that has every committed entry.
func (n *Node) abstains() bool {
	conditions, _ := n.cfg.Conditions.Watch()
	if !diskUnfit(conditions) {
		return false
	}
	<-n.started
	return time.Since(n.raft.LastContact()) < abstainedElections*n.raft.ReloadableConfig().ElectionTimeout
}
