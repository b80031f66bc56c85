// This file decides when new connections to a service wait instead of being refused: while its only replica is replaced.

package dispatcher

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/setting"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/serving"
	"skein/manager/store/stopstate"
)

// hold is the replacement of one task. It is kept for as long as that task lives, even if it is over, so that it does not begin again.
type hold struct {
	replaced  string      // task id
	successor string      // task id, as of the last round; empty while there is none, as at the start of a volume move
	ports     []uint32    // on which the replaced task listened
	moved     []movedPort // of the replaced task
	began     time.Time
	timer     *time.Timer
	over      bool

	// A VIP leads to the successor as soon as that starts, but published ports only once it is ready.
	vipPorts, meshPorts []uint32
}

// HeldConnections is a period in which new connections to a service had to wait.
type HeldConnections struct {
	Since time.Time
	For   time.Duration
}

// LastHold returns the latest such period of a service in this term, or the zero value.
func (d *Dispatcher) LastHold(serviceID string) HeldConnections {
	stored, _ := d.lastHolds.Load(serviceID)
	held, _ := stored.(HeldConnections)
	return held
}

// addHold writes a service's hold into its records.
func (s *spread) addHold(serviceID string, records map[string]*api.ServiceEndpoint) {
	h := s.holds[serviceID]
	if h == nil {
		return
	}
	for table, record := range records {
		ports := h.vipPorts
		if table == api.MeshTable {
			ports = h.meshPorts
		}
		if len(ports) > 0 {
			record.Hold = &api.PortHold{TaskId: h.replaced, Ports: ports}
		}
	}
}

// refreshHold begins, narrows or ends the hold of a service. It runs in the round that takes the old task out of rotation, so nodes learn
// both from one delta.
func (d *Dispatcher) refreshHold(tx store.ReadTx, serviceID string) {
	svc := tx.Service(serviceID)
	if svc == nil {
		defer d.lastHolds.Delete(serviceID)
	}

	var stopping, successor *store.Task
	lacksReplica := d.listeners.services[serviceID] != nil && mayHold(svc) && wantsTask(tx, svc) && !d.served(tx, serviceID)
	if lacksReplica {
		stopping, successor = d.replacementOf(tx, serviceID)
	}

	h := d.spread.holds[serviceID]
	if stopping != nil && (h == nil || h.replaced != stopping.ID) {
		h = d.beginHold(stopping, setting.HoldTimeout.Get(svc.Spec.Labels))
		h.moved = movedPorts(svc, stopping.Revision)
	}
	if h == nil {
		return
	}

	// The view may be ahead of the keys of this round, and a hold must not end before the endpoints show why.
	for _, t := range tx.TasksByService(serviceID) {
		d.refreshTask(tx, t.ID)
	}

	if len(h.vipPorts)+len(h.meshPorts) > 0 {
		d.lastHolds.Store(serviceID, HeldConnections{Since: h.began, For: time.Since(h.began)})
	}

	h.vipPorts = nil
	h.meshPorts = nil
	crashed := h.successor != "" && endedByItself(tx.Task(h.successor))
	h.over = h.over || !lacksReplica || crashed
	switch {
	case !h.over:
		d.choosePorts(svc, h, stopping, successor)
	case stopping == nil:
		h.timer.Stop()
		delete(d.spread.holds, serviceID)
	}
	d.spread.setService(serviceID, svc)
}

func (d *Dispatcher) beginHold(stopping *store.Task, timeout time.Duration) *hold {
	h := &hold{replaced: stopping.ID, ports: d.listeners.tasks[stopping.ID].ports, began: time.Now(), over: timeout == 0}
	expire := func() {
		h.over = true
		d.lookAgainAt(stopping.ServiceID)
	}
	h.timer = time.AfterFunc(timeout, func() { _ = d.do(d.ctx, expire) }) // it fails only when the term is over
	d.spread.holds[stopping.ServiceID] = h
	return h
}

// choosePorts sets the ports of a hold that is in force. stopping is nil once the old task has ended.
func (d *Dispatcher) choosePorts(svc *store.Service, h *hold, stopping, successor *store.Task) {
	h.successor = ""
	if successor != nil {
		h.successor = successor.ID
	}

	if len(svc.Ports) > 0 {
		h.meshPorts = slices.Clone(h.ports)
	}
	for _, p := range h.moved {
		if slices.Contains(h.ports, p.ownTarget) {
			h.meshPorts = append(h.meshPorts, p.newestTarget) // Nodes find the published port by that.
		}
	}
	for _, port := range h.ports {
		// The VIP leads nowhere until the old task has ended.
		if stopping != nil || !slices.Contains(d.listeners.tasks[h.successor].ports, port) {
			h.vipPorts = append(h.vipPorts, port)
		}
	}
}

// replacementOf finds a task that listens and was told to stop, and a task that is to run. Either may be nil.
func (d *Dispatcher) replacementOf(tx store.ReadTx, serviceID string) (stopping, successor *store.Task) {
	for _, t := range tx.TasksByService(serviceID) {
		if !t.Live() || tx.Node(t.NodeID).GetStatus().GetState() == nodeDown {
			continue
		}

		if t.Desired < api.TaskShutdown {
			successor = t
		} else if _, listens := d.listeners.tasks[t.ID]; listens && !serving.IsLeaving(t) {
			stopping = t
		}
	}
	return stopping, successor
}

// mayHold reports whether a service, which may be nil, has a VIP and one replica. A member of a set is left out, because its peers and
// clients turn to another member as soon as they are refused.
func mayHold(svc *store.Service) bool {
	if svc == nil || svc.Spec.Labels[memberset.Label] != "" {
		return false
	}
	dnsrr := svc.Spec.EndpointSpec != nil && svc.Spec.EndpointSpec.Mode == swarm.ResolutionModeDNSRR
	return !dnsrr && hasOneReplica(svc.Spec)
}

// wantsTask is false for a service that is stopped, sleeps or was autoscaled to zero. A record of that which does not decode must not end the round.
func wantsTask(tx store.ReadTx, svc *store.Service) bool {
	replicas := 0
	err := store.Try(func() { replicas = adjusted.Replicas(tx, svc) })
	return err == nil && replicas > 0 && !stopstate.IsStopped(tx, svc)
}

func hasOneReplica(spec *swarm.ServiceSpec) bool {
	mode := spec.Mode.Replicated
	return mode != nil && (mode.Replicas == nil || *mode.Replicas == 1)
}

// endedByItself also holds for a task that is gone: a cluster may keep no history.
func endedByItself(t *store.Task) bool {
	return t == nil || t.State.Terminal() && t.State != api.TaskShutdown
}
