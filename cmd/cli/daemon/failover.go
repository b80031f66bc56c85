package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
)

const (
	// homeHeadStart is how long only the home node is tried, and headStart the same for each further manager. An attempt goes on after
	// its head start, so a slow link costs a second login and nothing else. A login by SSH takes over 2 s at a distance of 150 ms.
	homeHeadStart = 5 * time.Second
	headStart     = 750 * time.Millisecond
	// leaderLimit is how long a manager has to show that it reaches a leader. It covers an election.
	leaderLimit = 3 * time.Second
	// lastResortWait is how long the others still have once a manager without a leader has been found.
	lastResortWait = 2 * time.Second
	// answerLimit is longer than ssh's own limit, so that ssh gets to report its error.
	answerLimit = 30 * time.Second
)

// Scope says which daemons of a context a command may talk to.
type Scope int

const (
	// AnyManager is for commands that concern the cluster.
	AnyManager Scope = iota
	// HomeNode is for commands that act on the machine which they are sent to.
	HomeNode
	// Membership is HomeNode for commands that put a machine into a cluster, so it may be in none.
	Membership
)

var (
	errNoAnswer   = errors.New("it does not answer")
	errNoLeader   = errors.New("it reaches no leader")
	errNotManager = errors.New("it is no longer a manager")
	errOtherNode  = errors.New("it is another node of the cluster than before")
)

// search finds the daemon of a context that a command talks to. It sends only reads.
type search struct {
	record Context
	scope  Scope
	token  string
	dial   func(ctx context.Context, host string) (net.Conn, error)
	// costsLogin reports whether a host is too expensive for spare connections. It may be nil.
	costsLogin func(ctx context.Context, host string) bool
	// unverified is set for TCP without a check of certificates. The token then goes to no address that the user did not name.
	unverified bool
}

// attempt is what was found at one host.
type attempt struct {
	host     string
	identity Identity
	openedIn time.Duration
	nodes    []swarm.Node // as the leader lists them, if it was asked
	conn     net.Conn     // open if err is nil
	err      error
	// lastResort marks a daemon that is used despite err if no other will do: its own answers explain best what is wrong.
	lastResort bool
}

// open connects to a host and checks who answers. The connection is also open for a last resort.
func (s search) open(ctx context.Context, host string) attempt {
	ctx, cancel := remote.WithTimeout(ctx, answerLimit)
	defer cancel()
	found := attempt{host: host}
	found.conn, found.err = s.dial(ctx, host)
	if found.err == nil {
		found.identity, found.err = probe{found.conn, s.token}.identify(ctx)
	}
	if found.err == nil {
		found.lastResort, found.err = s.judge(host, found.identity)
	} else if ctx.Err() != nil {
		found.err = errNoAnswer
	}
	if found.err != nil && !found.lastResort {
		found.close()
	}
	return found
}

func (a *attempt) close() {
	if a.conn != nil {
		_ = a.conn.Close()
		a.conn = nil
	}
}

// judge returns why a daemon is not the one to talk to, or nil.
func (s search) judge(host string, id Identity) (lastResort bool, _ error) {
	if !s.record.isPinned() {
		return false, nil
	}
	// Such a daemon can change nothing in any cluster, and its owner must reach it to unlock or repair it.
	if id.State == swarm.LocalNodeStateLocked || id.State == swarm.LocalNodeStateError {
		return host == s.record.Host, fmt.Errorf("it cannot tell its cluster in the state %q", id.State)
	}
	if s.scope == Membership && id.NodeID == "" {
		return false, nil
	}
	if err := s.record.Check(id); err != nil {
		return false, err
	}
	if s.scope != AnyManager && id.NodeID != s.record.NodeID {
		return false, errOtherNode
	}
	if !id.Manager && len(s.hosts()) > 1 {
		// A context that was made by hand may stand for this node, whatever its role.
		return host == s.record.Host && !s.record.EndpointFollows, errNotManager
	}
	return false, nil
}

func (s search) hosts() []string {
	if s.scope != AnyManager || s.unverified {
		return []string{s.record.Host}
	}
	return s.record.hosts()
}

// try is open, and asks a manager for the current managers. Only one that reaches a leader can answer that.
func (s search) try(ctx context.Context, host string) attempt {
	start := time.Now()
	found := s.open(ctx, host)
	found.openedIn = time.Since(start)
	firstUse := len(s.record.Managers) == 0
	wantsManagers := s.record.Name != command.DefaultContextName && (s.scope == AnyManager || firstUse)
	if found.err == nil && found.identity.Manager && wantsManagers {
		path := "/nodes"
		if !firstUse {
			path += "?filters=" + url.QueryEscape(`{"role":{"manager":true}}`)
		}
		ctx, cancel := context.WithTimeout(ctx, leaderLimit)
		defer cancel()
		if _, err := (probe{found.conn, s.token}).get(ctx, path, &found.nodes); err != nil {
			found.nodes = nil
			found.err = errNoLeader
			found.lastResort = true
		}
	}
	if found.err != nil {
		found.close()
	}
	return found
}

// run tries the hosts in turn. It returns the first that will do, or nil, and what became of each. The home node comes first.
func (s search) run(ctx context.Context) (chosen *attempt, all []attempt) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hosts := s.hosts()
	for _, host := range hosts {
		all = append(all, attempt{host: host, err: errNoAnswer})
	}
	type result struct {
		index int
		attempt
	}
	results := make(chan result)
	var turnOver <-chan struct{}
	var giveUp <-chan time.Time
	started := 0
	startNext := func(turn time.Duration) {
		turnOver = nil
		if started == len(hosts) {
			return
		}
		// This clock does not run out while ssh asks for a passphrase.
		clock, stopClock := remote.WithTimeout(ctx, turn)
		turnOver = clock.Done()
		go func(index int) {
			defer stopClock() // A failure ends the turn early.
			found := s.try(ctx, hosts[index])
			select {
			case results <- result{index, found}:
			case <-ctx.Done():
				found.close()
			}
		}(started)
		started++
	}

	defer func() { closeOthers(all, chosen) }()
	startNext(homeHeadStart)
	homePending := true
	for pending := len(hosts); pending > 0; {
		select {
		case <-ctx.Done():
			return nil, all
		case <-turnOver:
			startNext(headStart)
		case <-giveUp:
			return cmp.Or(chosen, lastResortOf(all)), all
		case r := <-results:
			pending--
			all[r.index] = r.attempt
			homePending = homePending && r.index != 0
			if r.err == nil && chosen == nil && homePending && r.seesAlive(s.record.NodeID) {
				// On a busy computer or a bad link all logins are slow, and chance decides which ends first. The home node gets
				// as long again as this one took.
				chosen = &all[r.index]
				turnOver = nil
				giveUp = time.After(r.openedIn)
				continue
			}
			if r.err == nil && (chosen == nil || r.index == 0) {
				return &all[r.index], all
			}
			if r.err == errNoLeader && giveUp == nil {
				giveUp = time.After(lastResortWait + time.Duration(len(hosts)-started)*headStart)
			}
		}
	}
	return cmp.Or(chosen, lastResortOf(all)), all
}

// seesAlive reports whether the leader behind this attempt is in touch with a manager.
func (a attempt) seesAlive(nodeID string) bool {
	return slices.ContainsFunc(a.nodes, func(n swarm.Node) bool {
		reachable := n.ManagerStatus != nil && n.ManagerStatus.Reachability == swarm.ReachabilityReachable
		return n.ID == nodeID && n.Status.State == swarm.NodeStateReady && reachable
	})
}

func closeOthers(all []attempt, chosen *attempt) {
	for i := range all {
		if &all[i] != chosen {
			all[i].close()
		}
	}
}

// lastResortOf prefers a manager, which may yet get a leader, to a home node that is none.
func lastResortOf(all []attempt) *attempt {
	for i := range all {
		if all[i].err == errNoLeader {
			return &all[i]
		}
	}
	if all[0].lastResort {
		return &all[0]
	}
	return nil
}
