package answers

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/reason"
)

const (
	// coldStart is the least time in which a new task may fail requests. Half of a long monitor time replaces it.
	coldStart = 2 * time.Second
	// recovery is the time that an app gets to connect again after a node's fault, or after the start of a service that it needs.
	recovery = 5 * time.Second
	// unnoticed is how long a node may have been dead when it is marked down.
	unnoticed = 15 * time.Second
	// maxGuess is how long a service that the app is not known to need may excuse failures. It is enough for a restart.
	maxGuess = time.Minute
)

// Circumstances are what could explain failed requests, other than the new version.
type Circumstances struct {
	Now time.Time
	// Cold is the share of the new version's tasks that have only just started. It is 1 while none runs.
	Cold float64
	// NodeFault is when a node last went away, came back, or ended a task of the stack.
	NodeFault time.Time
	// Awaited names a service that the app may need, and that is not ready.
	Awaited string
}

// Disturbed reports whether failures of this moment say nothing about either version.
func (c Circumstances) Disturbed() bool { return c.Awaited != "" || c.nodeExplains(c.Now) }

func (c Circumstances) nodeExplains(t time.Time) bool {
	return t.After(c.NodeFault.Add(-unnoticed)) && t.Before(c.NodeFault.Add(recovery))
}

// Serves reports whether a task runs, is meant to, and is on a node that is not marked down.
func Serves(tx store.ReadTx, t store.TaskRef) bool {
	runs := t.State() == api.TaskRunning && t.Desired() == api.TaskRunning
	return runs && tx.Node(t.NodeID()).GetStatus().GetState() != string(swarm.NodeStateDown)
}

// Surroundings follows the stack and the nodes around one service.
type Surroundings struct {
	// Needs names the services that the app is known to depend on.
	Needs []string
	// Many files declare no dependencies, so each service of the stack that was ready a moment ago is taken for one. A service that
	// stays broken is not: it would excuse everything.
	lastReady map[string]time.Time
}

// Look returns the circumstances of a service whose new version has the given revisions.
func (s *Surroundings) Look(tx store.ReadTx, svc *store.Service, next []uint64, now time.Time) Circumstances {
	c := Circumstances{Now: now, Cold: coldShare(tx, svc, next, now)}
	if s.lastReady == nil {
		s.lastReady = map[string]time.Time{}
	}
	var fault int64
	for _, n := range tx.Nodes() { // any node counts: a proxy that was cut off reports its failures when it is back
		fault = max(fault, n.Status.GetSince())
	}
	stack := svc.Spec.Labels[api.StackLabel]
	for _, other := range tx.Services() {
		related := other.Id == svc.Id || stack != "" && other.Spec.Labels[api.StackLabel] == stack
		if !related || other.Job() {
			continue
		}
		state := readService(tx, other, now)
		fault = max(fault, state.nodeFault)
		needed := now.Sub(s.lastReady[other.Name]) < maxGuess || slices.Contains(s.Needs, other.Name)
		if state.ready {
			s.lastReady[other.Name] = now
		} else if needed && state.wanted && other.Id != svc.Id {
			c.Awaited = other.Name
		}
	}
	c.NodeFault = time.Unix(0, fault)
	return c
}

type serviceState struct {
	wanted    bool  // a task is meant to run
	ready     bool  // a task has been serving for the time of recovery
	nodeFault int64 // when a node last ended a task
}

func readService(tx store.ReadTx, svc *store.Service, now time.Time) serviceState {
	var state serviceState
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		state.wanted = state.wanted || t.Desired() <= api.TaskRunning
		if !state.ready && Serves(tx, t) {
			state.ready = age(t, now) >= recovery
		}
		if t.State().Terminal() && t.Status().Why().Cause == reason.ByNode {
			state.nodeFault = max(state.nodeFault, t.Task().Updated)
		}
		return true
	})
	return state
}

// coldTime returns for how long after its start the failures that are reported of a task are put down to a cold start.
func coldTime(spec *swarm.ServiceSpec) time.Duration {
	grace := coldStart
	if spec.UpdateConfig != nil {
		grace = max(grace, spec.UpdateConfig.Monitor/2)
	}
	return grace + route.ReportBusy
}

func coldShare(tx store.ReadTx, svc *store.Service, revisions []uint64, now time.Time) float64 {
	var serving, warm float64
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if Serves(tx, t) && slices.Contains(revisions, t.Revision()) {
			serving++
			if age(t, now) >= coldTime(svc.Spec) {
				warm++
			}
		}
		return true
	})
	return 1 - warm/max(serving, 1)
}

func age(t store.TaskRef, now time.Time) time.Duration {
	return now.Sub(time.Unix(0, t.Task().Started))
}
