package dispatcher

import (
	"cmp"
	"time"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/store/serving"
)

// A node that is marked down may only have paused. Traffic leaves it at once where another task can take it. But the last endpoints of a
// service linger: they stay in rotation for some seconds, so that clients wait, as on a plain network, instead of being reset.

// lingerTime is for a service whose tasks get a grace. Members of a set get none, since their clients turn to another member.
func lingerTime(svc *store.Service, grace time.Duration) time.Duration {
	if memberstate.IsMember(svc) {
		return 0
	}
	return min(grace, api.MaxLinger, setting.HoldTimeout.Get(svc.Spec.Labels))
}

// graceOf returns the down-grace of a service's tasks on a node with some labels.
func (s *spread) graceOf(svc *store.Service, nodeLabels map[string]string) time.Duration {
	return *cmp.Or(setting.DownGrace.Lookup(svc.Spec.Labels), setting.DownGrace.Lookup(nodeLabels), &s.downGrace)
}

// refreshDownGrace marks all services if the cluster's setting has changed, since their records depend on it.
func (s *spread) refreshDownGrace(tx store.ReadTx, x *dirty) {
	grace := setting.DownGrace.Get(store.ClusterLabels(tx))
	if grace == s.downGrace {
		return
	}

	s.downGrace = grace
	x.markServices(tx)
}

// addLinger writes into a service's records what nodes need to keep the rule while nobody leads.
func (s *spread) addLinger(svc *store.Service, records map[string]*api.ServiceEndpoint) {
	for _, record := range records {
		record.LingerMillis = uint32(lingerTime(svc, s.graceOf(svc, nil)).Milliseconds())
	}
}

// lingers reports whether a task of a node that is down stays in rotation. If so, it is looked at again.
func (d *Dispatcher) lingers(tx store.ReadTx, t *store.Task, node *store.Node) bool {
	svc := tx.Service(t.ServiceID)
	if svc == nil || hasLeft(node) || !serving.LastHeard.Task(tx, t) || serving.IsLeaving(t) {
		return false
	}

	until := time.Unix(0, node.Status.Since).Add(lingerTime(svc, d.spread.graceOf(svc, node.Labels)))
	if !time.Now().Before(until) || d.served(tx, t.ServiceID) {
		return false
	}

	if !d.spread.lingering[t.ID].Equal(until) {
		d.spread.lingering[t.ID] = until

		lookAgain := func() { d.lookAgainAt(t.ServiceID) }
		time.AfterFunc(time.Until(until), func() { _ = d.do(d.ctx, lookAgain) }) // it fails only when the term is over
	}
	return true
}

// refreshLingering marks the tasks whose time is over, or whose service has another that serves.
func (d *Dispatcher) refreshLingering(tx store.ReadTx, x *dirty) {
	for id, until := range d.spread.lingering {
		t, exists := tx.TaskRef(id)
		if !exists || !time.Now().Before(until) || d.served(tx, t.ServiceID()) {
			delete(d.spread.lingering, id)
			x.mark(store.KindTask, id)
		}
	}
}
