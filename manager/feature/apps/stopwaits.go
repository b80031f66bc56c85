// This file finds new tasks that wait for old ones to stop.

package apps

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/specdefault"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/manager/store/updatestate"
)

// routineStop is how long a task may take to stop before that is worth a remark.
const routineStop = 5 * time.Second

// handover is a new task that is held back, and the task that has to stop first.
type handover struct{ stopping, waiting store.TaskRef }

// stopWait gives no advice if no task waits, or only for stops that have just begun.
func (v *verdict) stopWait(tx store.ReadTx) {
	svc, now := tx.Service(v.ID), v.now
	if svc == nil {
		return
	}

	// The order to stop is the last change of a task, unless its node has reported since. Then the times below are too late.
	handovers := findHandovers(tx, svc, now)
	takesLong := func(h handover) bool { return now.Sub(time.Unix(0, h.stopping.Updated())) >= routineStop }
	if !slices.ContainsFunc(handovers, takesLong) {
		return
	}

	wait := &health.StopWait{Tasks: len(handovers), StartFirstHelps: startFirstHelps(tx, svc, handovers)}
	var period time.Duration
	for _, h := range handovers {
		own := gracePeriodOf(svc.Revs[h.stopping.Revision()])
		ends := time.Unix(0, h.stopping.Updated()).Add(own).UTC()
		if ends.After(wait.GraceEnds) {
			wait.GraceEnds = ends
			period = own
		}
	}

	wait.Text = describeStopWait(wait.Tasks, period, wait.GraceEnds.Sub(now), takesClients(svc.Spec))
	v.StopWait = wait

	fix := ""
	if wait.StartFirstHelps {
		fix = "If old and new tasks may run side by side, set update_config.order: start-first."
	}
	v.advise(health.AwaitsStop, wait.Text, fix)
}

// findHandovers goes by what the orchestrator has decided: it keeps a task at READY that must not run beside another.
func findHandovers(tx store.ReadTx, svc *store.Service, now time.Time) (found []handover) {
	isHeld := func(t store.TaskRef) bool {
		return t.Desired() == api.TaskReady && !t.State().Terminal() && t.StartAfter() <= now.UnixNano()
	}
	isStopping := func(t store.TaskRef) bool {
		// On a node that is silent or down, no grace period says how long it takes.
		return t.Live() && t.Desired() > api.TaskRunning && tx.Node(t.NodeID()).GetStatus().GetState() == "ready"
	}

	var wanted, stopping []store.TaskRef
	for slot := range serving.EachSlot(tx, svc.Id) {
		newest := slot[len(slot)-1]
		if !serving.ReadRefs(tx, slot).State.IsOver() {
			wanted = append(wanted, newest)
		}

		i := slices.IndexFunc(slot, isStopping)
		if i < 0 {
			continue
		}
		stopping = append(stopping, slot[i])
		if isHeld(newest) {
			found = append(found, handover{stopping: slot[i], waiting: newest})
		}
	}

	// A global service that moves from one node to one other waits across two slots.
	isSingleton := svc.Spec.Mode.Global != nil && len(wanted) == 1 && len(stopping) == 1
	if isSingleton && isHeld(wanted[0]) {
		return []handover{{stopping: stopping[0], waiting: wanted[0]}}
	}
	return found
}

// startFirstHelps reports whether that update order is allowed, and would let the waiting tasks start.
func startFirstHelps(tx store.ReadTx, svc *store.Service, handovers []handover) bool {
	// Whoever has written stop-first may rely on it.
	isNamed := updatestate.Read(tx, svc.Id).NamedStopFirst || swarm.UpdateOrder(setting.DrainOrder.Get(svc.Spec.Labels)) == swarm.UpdateOrderStopFirst
	hasItAlready := orchestrator.UpdateConfigOf(svc.Spec).Order == swarm.UpdateOrderStartFirst
	if isNamed || hasItAlready || !orchestrator.MayStartFirst(tx, svc) || orchestrator.ExcludesNeighbours(svc.Spec) {
		return false
	}

	// A rollback has an order of its own.
	if unfinishedStates[updateState(svc)].Rollback {
		return false
	}

	for _, h := range handovers {
		movesSingleton := h.waiting.Slot() == 0 && h.waiting.NodeID() != h.stopping.NodeID()
		lacksRoom := h.waiting.State() < api.TaskAssigned
		if movesSingleton || lacksRoom {
			return false
		}
	}
	return true
}

func gracePeriodOf(spec *swarm.ServiceSpec) time.Duration {
	if spec == nil || containerOf(spec).StopGracePeriod == nil {
		return specdefault.StopGracePeriod
	}
	return *containerOf(spec).StopGracePeriod
}

// takesClients reports whether open connections may put a task's stop signal off for long.
func takesClients(spec *swarm.ServiceSpec) bool {
	publishes := spec.EndpointSpec != nil && len(spec.EndpointSpec.Ports) > 0
	return publishes || len(route.OfSpec(spec)) > 0
}

// describeStopWait can only estimate, because nodes do not report when they send the stop signal.
func describeStopWait(tasks int, period, left time.Duration, takesClients bool) string {
	who := "1 new task waits for an old one to stop"
	if tasks > 1 {
		who = fmt.Sprintf("%d new tasks wait for old ones to stop", tasks)
	}

	isOverdue := left < -routineStop
	if isOverdue || takesClients {
		return fmt.Sprintf("%s; the stop_grace_period of %s begins only when open connections have ended", who, printable.ExactDuration(period))
	}

	return fmt.Sprintf("%s, which may take another %s (stop_grace_period: %s)", who, printable.ExactDuration(max(left, time.Second).Round(time.Second)), printable.ExactDuration(period))
}
