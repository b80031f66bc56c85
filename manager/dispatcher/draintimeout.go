package dispatcher

import (
	"encoding/json"
	"time"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/store"
	"skein/manager/store/serving"
)

// LabelDrainTimeout is a label of services and of the cluster: how long the connections of clients to a task that is to stop are waited for.
const LabelDrainTimeout = "skein.drain.timeout"

// openRequestsWait is how long an only replica may finish its open requests. New connections wait meanwhile, so it is short.
const openRequestsWait = 5 * time.Second

// drainTimeoutOf is the label as an assignment carries it: nanoseconds; 0: it says nothing, below 0: no wait.
func drainTimeoutOf(labels map[string]string) int64 {
	d, err := setting.DrainTimeout.Parse(labels[LabelDrainTimeout])
	switch {
	case err != nil:
		return 0
	case d == 0:
		return -1
	}
	return int64(d)
}

// drainTimeoutFor is what a stopping task's service says now, which its revision may not have said; of a removed service what its
// revision said; otherwise what the cluster says.
func (d *Dispatcher) drainTimeoutFor(tx store.ReadTx, t *store.Task, e *taskEntry) int64 {
	var labels map[string]string
	if svc := tx.Service(t.ServiceID); svc != nil {
		labels = svc.Spec.Labels
	} else if len(e.template.msg.ServiceLabelsJson) > 0 {
		_ = json.Unmarshal(e.template.msg.ServiceLabelsJson, &labels) // we wrote it
	}
	if own := drainTimeoutOf(labels); own != 0 {
		return own
	}
	if d.drainTimeout == 0 && !e.routed && succeeded(tx, t) && !d.served(tx, t.ServiceID) { // proxies hold new requests meanwhile
		if h := d.spread.holds[t.ServiceID]; h != nil && h.replaced == t.ID {
			return -int64(openRequestsWait)
		}
		return -1 // to wait for clients that are there would only keep the others out
	}
	return d.drainTimeout
}

// succeeded tells that another task of its slot waits for a task's end.
func succeeded(tx store.ReadTx, t *store.Task) bool {
	node := ""
	if t.Slot == 0 { // of a global service
		node = t.NodeID
	}
	next, ok := tx.NewestTask(t.ServiceID, t.Slot, node)
	return ok && next.Generation() > t.Generation && next.Desired() < api.TaskShutdown
}

// served tells that a service has a task in rotation. It is looked up once a round: many of a large service may stop together.
func (d *Dispatcher) served(tx store.ReadTx, service string) bool {
	if d.inRotation.version != tx.Version() || d.inRotation.services == nil {
		d.inRotation.version, d.inRotation.services = tx.Version(), map[string]bool{}
	}
	known, ok := d.inRotation.services[service]
	if !ok {
		tx.EachTaskOfService(service, func(t store.TaskRef) bool {
			known = serving.NodeNotDown.Ref(tx, t)
			return !known
		})
		d.inRotation.services[service] = known
	}
	return known
}
