package apps

import (
	"math"
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

// tally is the result of one pass over the slots of a service. It does not change once the pass is over.
type tally struct {
	verdict // as far as the slots decide it

	done      int             // slots whose task has completed
	fleeting  int             // slots that serve only between two crashes
	obstacle  string          // what keeps one of the slots from serving
	abandoned bool            // a slot has had no task for a while
	unhealthy *api.TaskReport // of a task that is in service although its health check fails

	tasksVersion store.TasksVersion
	expires      int64 // when time alone may change it, in Unix nanoseconds
}

// within reports whether less than a period has passed since an instant. Rules of slots must ask for the time only here, so that the
// tally expires when the answer changes.
func (v *tally) within(period time.Duration, since int64) bool {
	end := since + int64(period)
	if v.now.UnixNano() >= end {
		return false
	}
	v.expires = min(v.expires, end)
	return true
}

// doNotKeep is for a rule that asks another package, whose answer may depend on anything in the store, and on the time.
func (v *tally) doNotKeep() { v.expires = 0 }

// holds reports whether another pass would give the same result, provided that the nodes of the tasks have not changed.
func (v *tally) holds(tx store.ReadTx, svc *store.Service, now time.Time) bool {
	inTime := v.now.UnixNano() <= now.UnixNano() && now.UnixNano() < v.expires
	return inTime && v.svc == svc && v.tasksVersion == tx.TasksVersion(svc.Id)
}

// verdictAt returns a copy of the verdict that further rules may add to.
func (v *tally) verdictAt(now time.Time) verdict {
	next := v.verdict
	next.now = now
	next.Reasons = slices.Clone(v.Reasons)
	next.Unsure = slices.Clone(v.Unsure)
	return next
}

// tallies keeps the tally of each service from one report to the next. It compares versions instead of watching the store, so a change
// costs it nothing until somebody asks, and a report never lags behind a write.
type tallies struct {
	mu        sync.Mutex // held from dropOutdated until the report has the tally of each service
	byService map[string]*tally
	nodes     map[string]*store.Node // as of the last report; records are replaced, never changed
}

// dropOutdated forgets the tallies of services that are gone, or that have a task on a node that has changed.
func (all *tallies) dropOutdated(tx store.ReadTx) {
	if all.byService == nil {
		all.byService = map[string]*tally{}
		all.nodes = map[string]*store.Node{}
	}
	for id := range all.byService {
		if tx.Service(id) == nil {
			delete(all.byService, id)
		}
	}
	for id := range all.nodes {
		if tx.Node(id) == nil {
			delete(all.nodes, id)
			all.dropServicesOn(tx, id)
		}
	}
	for _, node := range tx.Nodes() {
		if all.nodes[node.Id] != node {
			all.nodes[node.Id] = node
			all.dropServicesOn(tx, node.Id)
		}
	}
}

func (all *tallies) dropServicesOn(tx store.ReadTx, nodeID string) {
	tx.EachTaskOfNode(nodeID, func(t store.TaskRef) bool {
		delete(all.byService, t.ServiceID())
		return len(all.byService) > 0
	})
}

// of returns the tally of a service, and passes over its slots if none holds.
func (all *tallies) of(tx store.ReadTx, svc *store.Service, unfit map[string]*store.Node, now time.Time) *tally {
	if kept := all.byService[svc.Id]; kept != nil && kept.holds(tx, svc, now) {
		return kept
	}
	fresh := &tally{verdict: *newVerdict(svc, now), tasksVersion: tx.TasksVersion(svc.Id), expires: math.MaxInt64}
	fresh.countSlots(tx, unfit)
	all.byService[svc.Id] = fresh
	return fresh
}

// release frees the memory of a manager that no longer leads.
func (all *tallies) release() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.byService = nil
	all.nodes = nil
}
