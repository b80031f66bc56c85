package consensus

import (
	"context"
	"sync"
	"time"

	"skein/manager/api"
)

const (
	// trialWait is how long a trial write may take. It alone deposes nobody: a leader must also have a node condition.
	trialWait = time.Second
	// surveyWait is how long another manager may take to accept a connection and to make its trial write.
	surveyWait = 3 * time.Second
)

// Conditions tells what is wrong with this manager's node.
type Conditions interface {
	// Watch returns the current conditions, and a channel that is closed when they change.
	Watch() (api.Conditions, <-chan struct{})
}

type noConditions struct{}

func (noConditions) Watch() (api.Conditions, <-chan struct{}) { return nil, nil }

func diskBroken(conditions api.Conditions) bool {
	return conditions.Has(api.NodeCondition_DISK_STALLED, api.NodeCondition_DISK_FAILED)
}

func diskUnfit(conditions api.Conditions) bool {
	return diskBroken(conditions) || conditions.Has(api.NodeCondition_DISK_FULL)
}

// DiskBroken reports whether the node's disk hangs or has failed.
func (n *Node) DiskBroken() bool {
	conditions, _ := n.cfg.Conditions.Watch()
	return diskBroken(conditions)
}

// LogHealth tries a write, and tells how well this manager could lead. Conditions alone would not do: they begin some seconds after a
// fault, so when shared storage hangs, the first manager to notice would take the others for sound.
func (n *Node) LogHealth(ctx context.Context) api.LogHealth_State {
	conditions, _ := n.cfg.Conditions.Watch()
	if conditions.Has(api.NodeCondition_DISK_FAILED) {
		// A write that fails ends the process, which may still serve routes.
		return api.LogHealth_UNWRITABLE
	}
	ctx, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	// Trials run one at a time, so that they do not pile up on a disk that hangs.
	select {
	case n.trialSlot <- struct{}{}:
	case <-ctx.Done():
		return api.LogHealth_UNWRITABLE
	}
	result := make(chan api.LogHealth_State, 1)
	go func() {
		result <- n.trialWrite()
		<-n.trialSlot
	}()
	select {
	case health := <-result:
		if diskUnfit(conditions) {
			return min(health, api.LogHealth_SUSPECT)
		}
		return health
	case <-ctx.Done():
		return api.LogHealth_UNWRITABLE
	}
}

func (n *Node) trialWrite() api.LogHealth_State {
	// No entry has index 0. This commits and syncs a transaction that changes nothing.
	if err := n.logs.DeleteRange(0, 0); err != nil {
		return api.LogHealth_UNWRITABLE
	}
	if err := n.reserve.check(); err != nil {
		return api.LogHealth_NO_ROOM
	}
	return api.LogHealth_SOUND
}

// peerHealth is the answer of another manager. One that gave none counts as unable to write.
type peerHealth struct {
	Peer
	health api.LogHealth_State
}

// survey has an element for each voter but this manager.
type survey []peerHealth

// surveyOthers asks the other voters how well they can write.
func (n *Node) surveyOthers(ctx context.Context) survey {
	peers, _ := n.Peers() // There are none while Raft stops.
	var others survey
	for _, peer := range peers {
		if peer.Voter && peer.ID != n.cfg.NodeID {
			others = append(others, peerHealth{Peer: peer})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, surveyWait)
	defer cancel()
	var asking sync.WaitGroup
	for i, other := range others {
		if n.cfg.AskLogHealth != nil && n.Reachable(other.ID) {
			asking.Go(func() { others[i].health = n.cfg.AskLogHealth(ctx, other.Peer) })
		}
	}
	asking.Wait()
	return others
}

func (s survey) best() peerHealth {
	var best peerHealth
	for _, other := range s {
		if other.health > best.health {
			best = other
		}
	}
	return best
}

// canGoOnAlone reports whether the others are a majority that can write, and have a sound manager to elect.
func (s survey) canGoOnAlone() bool {
	writers := 0
	for _, other := range s {
		if other.health != api.LogHealth_UNWRITABLE {
			writers++
		}
	}
	voters := len(s) + 1
	return writers > voters/2 && s.best().health == api.LogHealth_SOUND
}
