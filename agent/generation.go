package agent

import (
	"context"
	"fmt"
	"math"
	"time"

	"skein/agent/cluster/consent"
	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/runtime/errkind"
)

// generation is what managers are told of the newest recovery of the cluster that this node knows.
func (a *Agent) generation() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return api.GenerationHeaders(a.known.welcome.GetGeneration(), a.known.welcome.GetGenerationProof())
}

// Headers must go with each call of this node to a manager. They keep a recovered manager from serving a node that does not follow it: a
// certificate or a refusal from there would change the node's role, or end its membership.
func (a *Agent) Headers() []string { return a.consent().Headers() }

func (a *Agent) consent() recoverypb.Consent {
	n := a.standing()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known.welcome == nil { // it has just joined
		return recoverypb.Consent{Own: math.MaxUint64}
	}
	return a.gate.Consent(n, time.Now())
}

// standing is how this node stands in its own cluster.
func (a *Agent) standing() (n consent.Node) {
	if a.cfg.OwnManager != nil {
		n.Generation, n.Led = a.cfg.OwnManager()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	n.Generation = max(n.Generation, a.known.welcome.GetGeneration())
	n.Led = n.Led || a.status.Connected
	if !a.status.Since.IsZero() {
		n.Leaderless = time.Since(a.status.Since)
	}
	for _, p := range a.known.managers {
		n.Managers = append(n.Managers, p.RpcAddr)
	}
	return n
}

// claimant is the address of a recovered manager that this node would follow now; empty: none.
func (a *Agent) claimant() string {
	allowed := a.consent()
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.gate.Claim(allowed.Own, time.Now())
	if c == nil || !allowed.Allows(c.Generation) {
		return ""
	}
	return c.Manager
}

// followGeneration refuses a manager whose state is of the time before the cluster was recovered, and a recovered one that this node does not
// follow yet. Only a generation that the cluster's root vouches for is remembered: with another one, a stranger could keep this node from its
// managers for good. A higher one also ends what was heard of terms, which are of another group.
func (a *Agent) followGeneration(ctx context.Context, w *api.Welcome) error {
	a.mu.Lock()
	known := a.known.welcome
	a.mu.Unlock()
	switch {
	case w.Generation == known.GetGeneration():
		return nil
	case w.Generation < known.GetGeneration():
		return fmt.Errorf("its state is of the time before the cluster was recovered, on %s", recoverypb.TimeOf(known.GetGeneration()).Format(time.RFC3339))
	case !a.proves(w.Generation, w.GenerationProof):
		w.Generation, w.GenerationProof = known.GetGeneration(), known.GetGenerationProof()
		return nil
	case !a.consent().Allows(w.Generation): // a manager of an older version does not look at the headers
		return fmt.Errorf("it leads a cluster that was recovered on %s, which this node does not follow", recoverypb.TimeOf(w.Generation).Format(time.RFC3339))
	}
	a.mu.Lock()
	a.term = 0
	a.mu.Unlock()
	return a.noteCandidates(ctx)
}

func (a *Agent) proves(generation uint64, proof []byte) bool {
	return a.cfg.ProvesGeneration != nil && a.cfg.ProvesGeneration(generation, proof)
}

// Generation is that of the cluster that this node follows.
func (a *Agent) Generation() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known.welcome.GetGeneration()
}

// Followed returns the generation that this node follows, and its managers. A recovered cluster's welcome comes before its list of
// managers, and in between there are none.
func (a *Agent) Followed() (generation uint64, managers []*api.ManagerPeer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known.followed()
}

// checkCaller refuses the call of a stranger, or of a manager of the past.
func (a *Agent) checkCaller(generation uint64, proof []byte) error {
	if !a.proves(generation, proof) {
		return errkind.Denied("follow the cluster's managers: the root that this node trusts does not vouch for generation %d", generation)
	}
	own := a.Generation()
	if generation < own {
		return errkind.Precondition("follow the cluster's managers: this node follows a later recovery, of %s", recoverypb.TimeOf(own).Format(time.RFC3339))
	}
	return nil
}

// maxCallers bounds the managers that a call may name.
const maxCallers = 16

// FollowManagers takes a manager's call: it may have an address that this node does not know. A session that stands is left alone.
func (a *Agent) FollowManagers(r *api.ManagersCall) error {
	if len(r.Managers) == 0 || len(r.Managers) > maxCallers {
		return errkind.Invalid("follow the cluster's managers: the call names %d, want 1 to %d", len(r.Managers), maxCallers)
	}
	err := a.checkCaller(r.Generation, r.Proof)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known.welcome == nil || r.Generation == a.known.welcome.Generation {
		a.callers = r.Managers
	} else {
		a.gate.Hear(&recoverypb.Claim{Generation: r.Generation, Proof: r.Proof, Manager: r.Managers[0]}, true, time.Now())
	}
	wake(a.called)
	return nil
}

// wake signals on a channel of capacity 1.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
