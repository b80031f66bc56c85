// This file decides whether the new tasks of an update have to listen on one of their published TCP targets.

package dispatcher

import (
	"errors"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/runtime/backoff"
)

// targetListeners has, by their ids, the services in whose last good version every task has listened on a published TCP target.
// It is stored because the tasks that are left during an update prove nothing: there may be none, or only a standby that has taken over.
const targetListeners store.Collection[struct{}] = "listens-on-published-target"

// recordRetry is the pause after a write to targetListeners has failed.
const recordRetry = time.Second

func hasListenedOnTarget(tx store.ReadTx, serviceID string) bool {
	return tx.Document(targetListeners.ID(serviceID)) != nil
}

// needsTarget decides for a task that was just placed. Its node reads only the first assignment, so the answer is never revised.
func needsTarget(tx store.ReadTx, t *store.Task) bool {
	svc := tx.Service(t.ServiceID)
	if svc == nil || t.State >= api.TaskRunning || t.Revision < lineage.UpdateRevision(svc) || !hasListenedOnTarget(tx, svc.Id) {
		return false
	}

	switch swarm.UpdateState(svc.UpdateStatus.GetState()) {
	case swarm.UpdateStateUpdating:
		return true
	case swarm.UpdateStatePaused:
		// It has had its verdict. A further failure is of use only if it leaves the clients to an old task.
		return runsOldTask(tx, svc)
	}
	return false
}

func runsOldTask(tx store.ReadTx, svc *store.Service) (found bool) {
	update := lineage.UpdateRevision(svc)
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		found = t.Revision() < update && t.State() == api.TaskRunning && isOnLiveNode(tx, t)
		return !found
	})
	return found
}

func isOnLiveNode(tx store.ReadTx, t store.TaskRef) bool {
	n := tx.Node(t.NodeID())
	return n != nil && n.Status.GetState() != nodeDown
}

// recordTargetListeners brings targetListeners up to date for the services in listeners.unrecorded. One write is on its way at a time.
func (d *Dispatcher) recordTargetListeners(tx store.ReadTx) {
	l := d.listeners
	if l.isRecording {
		return
	}

	var services []string
	var txns []*api.Txn
	for id := range l.unrecorded {
		if change := l.changeOfTargetListeners(tx, id); change != nil {
			services = append(services, id)
			txns = append(txns, &api.Txn{Changes: []*api.Change{change}})
		}
	}
	clear(l.unrecorded)
	if len(txns) == 0 {
		return
	}

	l.isRecording = true
	d.wg.Go(func() {
		_, refusals, err := d.cfg.Store.Batch(d.ctx, txns)
		if err = errors.Join(append(refusals, err)...); err != nil && d.ctx.Err() == nil {
			d.cfg.Log.Warn("record which services listen on their published ports", "err", err)
			_ = backoff.Sleep(d.ctx, recordRetry) // do looks at the context
		}

		// The write may have failed, and the services may have changed meanwhile.
		_ = d.do(d.ctx, func() {
			l.isRecording = false
			for _, id := range services {
				d.lookAgainAt(id)
			}
		})
	})
}

// changeOfTargetListeners returns nil if what is stored of a service is right, or nothing better is known.
func (l *listeners) changeOfTargetListeners(tx store.ReadTx, serviceID string) *api.Change {
	svc := tx.Service(serviceID)
	allListen, known := false, true
	if svc != nil && !svc.Job() {
		allListen, known = l.listensOnTargets(tx, svc)
	}

	switch {
	case !known || allListen == hasListenedOnTarget(tx, serviceID):
		return nil
	case allListen:
		return targetListeners.Put(serviceID, struct{}{})
	}
	return targetListeners.Delete(serviceID)
}

// listensOnTargets reports whether each task of a service listens on a published TCP target. That is known only of a good version.
func (l *listeners) listensOnTargets(tx store.ReadTx, svc *store.Service) (allListen, known bool) {
	switch swarm.UpdateState(svc.UpdateStatus.GetState()) {
	case "", swarm.UpdateStateCompleted, swarm.UpdateStateRollbackCompleted:
	default:
		return false, false
	}
	if !slices.ContainsFunc(svc.Ports, isTCP) && !hasListenedOnTarget(tx, svc.Id) {
		return false, true // Most services end here, without a look at their tasks.
	}

	var someListen, someMiss, someUnheard bool
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.State() < api.TaskAssigned || t.State() > api.TaskRunning || !isOnLiveNode(tx, t) {
			return true
		}

		report := l.reports[t.ID()]
		ports := portsOfRevision(svc, t.Revision())
		isOpenTarget := func(p *api.PortConfig) bool { return isTCP(p) && slices.Contains(report.GetPorts(), p.Target) }
		switch {
		case !slices.ContainsFunc(ports, isTCP):
			someMiss = true // Its node may never report.
		case t.State() < api.TaskRunning || report == nil:
			someUnheard = true // It may be a standby, which is slow to be let run.
		case slices.ContainsFunc(ports, isOpenTarget):
			someListen = true
		default:
			someMiss = true
		}
		return !someMiss
	})

	allListen = someListen && !someMiss && !someUnheard
	return allListen, (allListen || someMiss) && lineage.Proven(tx, svc)
}
