// This file decides whether a new task has to listen on some port, although no file may declare one.

package dispatcher

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/ephemeral"
	"skein/manager/api/memberset"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/runtime/reason"
)

// listenerSurvey is how the tasks of a service listened when its update began. It is kept until the update ends, because the old tasks
// that are left later prove nothing: there may be none, or only the leader of some standbys.
type listenerSurvey struct {
	revision  uint64
	allListen bool

	// endedFor is the first revision of the update in which a task has waited in vain. A rollback is another update, and waits again.
	endedFor uint64
	// searchedAt is the version of the store that was last searched for such a task, so that a large batch costs one search.
	searchedAt uint64
}

// listenerWait is what a new task was told about listening on some port.
type listenerWait uint8

const (
	noListenerWait       listenerWait = iota
	listenerWaitIfNeeded              // its node will most likely go by a declared port
	listenerWaitOnly                  // nothing else is known to keep it from being ready
	listenerWaitUnknown               // it is told nothing yet: see firstreports.go
)

// mayAwaitListener reports whether a service, which may be nil, has several replicas that stand in for each other behind a VIP.
func mayAwaitListener(tx store.ReadTx, svc *store.Service) bool {
	if svc == nil || svc.Job() || svc.Spec.Labels[memberset.Label] != "" || len(svc.Vips) == 0 {
		return false
	}
	if svc.Spec.Mode.Replicated == nil {
		return true
	}

	// The spec of an autoscaled service may say one, however many run. A record that does not decode must not end the round.
	replicas := 0
	err := store.Try(func() { replicas = adjusted.Replicas(tx, svc) })
	return err == nil && replicas != 1
}

// isRolling reports whether an update or a rollback is replacing the tasks of a service.
func isRolling(svc *store.Service) bool {
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	return state == swarm.UpdateStateUpdating || state == swarm.UpdateStateRollbackStarted
}

// refreshSurvey reports whether a service is being updated or rolled back, and all its tasks listened on one fixed port before.
func (d *Dispatcher) refreshSurvey(tx store.ReadTx, serviceID string) bool {
	svc := tx.Service(serviceID)
	if !mayAwaitListener(tx, svc) {
		delete(d.listeners.surveys, serviceID)
		return false
	}

	switch swarm.UpdateState(svc.UpdateStatus.GetState()) {
	case swarm.UpdateStateUpdating, swarm.UpdateStateRollbackStarted:
	case swarm.UpdateStatePaused, swarm.UpdateStateRollbackPaused:
		return false // The survey stays for what follows, since the tasks of a bad version may not listen.
	default:
		delete(d.listeners.surveys, serviceID)
		return false
	}

	survey := d.listeners.surveys[serviceID]
	if survey.allListen || survey.revision == svc.Revision {
		return survey.allListen
	}

	// The only task that runs of several may be the leader of standbys. But an update that scales up from one replica has no other.
	fewest := 2
	if svc.Previous != nil && hasOneReplica(svc.Previous) {
		fewest = 1
	}

	sharing, known := d.shareFixedPort(tx, serviceID)
	allListen := sharing >= fewest
	if allListen || known {
		d.listeners.surveys[serviceID] = listenerSurvey{revision: svc.Revision, allListen: allListen}
	}
	return allListen
}

// waitBesideSiblings decides outside updates, as in a scale-up or after a crash: a task waits if some tasks of its service run, and all
// of those listen on one fixed port.
//
// The answer is kept for one round, so that a large batch costs one search. No longer memory is needed: a standby that has waited in vain
// runs without the port, so no further task waits while it does.
func (d *Dispatcher) waitBesideSiblings(tx store.ReadTx, serviceID string) listenerWait {
	if wait, asked := d.listeners.waitsOfRound[serviceID]; asked {
		return wait
	}

	wait := noListenerWait
	switch sharing, known := d.shareFixedPort(tx, serviceID); {
	case sharing > 0:
		wait = d.waitFor(serviceID)
	case !known && d.firstReports.isAwaited:
		wait = listenerWaitUnknown
	}
	d.listeners.waitsOfRound[serviceID] = wait
	return wait
}

// waitFor returns the kind of wait for a task of a service whose tasks listen.
func (d *Dispatcher) waitFor(serviceID string) listenerWait {
	if len(d.listeners.portsOf(serviceID)) > 0 {
		return listenerWaitIfNeeded
	}
	return listenerWaitOnly
}

// shareFixedPort returns how many running tasks of a service listen on one fixed port, or zero if one of them does not. Tasks of the new
// version count too, so that a leader that was elected during an update sees the standbys that are already replaced.
//
// It leaves out the tasks of nodes that have not reported to this leader, such as the former leader's. The number is then not known for sure.
func (d *Dispatcher) shareFixedPort(tx store.ReadTx, serviceID string) (sharing int, known bool) {
	var common []uint32
	known = true
	tx.EachTaskOfService(serviceID, func(t store.TaskRef) bool {
		if t.State() != api.TaskRunning {
			return true
		}
		n := d.nodes[t.NodeID()]
		if n == nil || n.rec.Status.GetState() == nodeDown {
			return true
		}

		report := d.listeners.reports[t.ID()]
		ports := slices.Concat(report.GetPorts(), report.GetUndeclaredPorts())
		nodeHasReported := report != nil || n.session != nil && n.session.reportsListeners
		if !nodeHasReported {
			known = false
			return true
		}
		if len(ports) == 0 && d.hasAwaitedListener(t) {
			return true // Its ports are reported a moment after its state. The next step of a scale-up must not take it for a standby.
		}

		common = slices.DeleteFunc(ports, func(port uint32) bool {
			return ephemeral.Includes(port) || sharing > 0 && !slices.Contains(common, port)
		})
		if len(common) == 0 {
			sharing = 0
			known = true
			return false
		}
		sharing++
		return true
	})
	return sharing, known
}

// hasAwaitedListener reports whether a running task was told to wait for a port, and has not given up on it.
func (d *Dispatcher) hasAwaitedListener(t store.TaskRef) bool {
	e := d.tasks[t.ID()]
	return e != nil && e.listenerWait != noListenerWait && t.Complaint().Why().Code != reason.NotListening
}

// hasWaitedInVain reports whether a task of the service's update was let run without the port that it had waited for. The version has
// then most likely closed that port, and each further batch would cost the same wait.
func (d *Dispatcher) hasWaitedInVain(tx store.ReadTx, svc *store.Service) bool {
	update := lineage.UpdateRevision(svc)
	survey := d.listeners.surveys[svc.Id]
	if survey.endedFor == update || survey.searchedAt == tx.Version() {
		return survey.endedFor == update
	}

	// The node gives the reason in the very report that makes the task run. So the view that places the next task has it, and so has a
	// new leader. Reports of listeners come separately, and a missing one proves nothing.
	// The reason may also be about a declared port. Tasks of that version go by that port, whatever they are told here.
	found := false
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		runsInUpdate := t.Revision() >= update && t.State() == api.TaskRunning
		found = runsInUpdate && t.Complaint().Why().Code == reason.NotListening
		return !found
	})

	survey.searchedAt = tx.Version()
	if found {
		survey.endedFor = update
	}
	d.listeners.surveys[svc.Id] = survey
	return found
}

// listenerWaitOf decides for a task that was just placed. Its node reads only the first assignment, so the answer is never revised.
func (d *Dispatcher) listenerWaitOf(tx store.ReadTx, t *store.Task, e *taskEntry) listenerWait {
	if t.State >= api.TaskRunning || e.routed {
		return noListenerWait
	}
	svc := tx.Service(t.ServiceID)
	if !mayAwaitListener(tx, svc) || namesHealthCheck(svc.Revs[t.Revision]) {
		return noListenerWait
	}

	switch {
	case !isRolling(svc):
		return d.waitBesideSiblings(tx, svc.Id)
	case d.refreshSurvey(tx, svc.Id) && !d.hasWaitedInVain(tx, svc):
		return d.waitFor(svc.Id)
	}
	return noListenerWait
}

func namesHealthCheck(spec *swarm.ServiceSpec) bool {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return false
	}
	check := spec.TaskTemplate.ContainerSpec.Healthcheck
	return check != nil && len(check.Test) > 0 && check.Test[0] != "NONE"
}
