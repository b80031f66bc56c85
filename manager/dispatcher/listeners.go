// This file keeps the ports on which each service listens, so that a new task can wait until it listens there too. Nodes report them
// in every session, and they are in no log.

package dispatcher

import (
	"maps"
	"math"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// listeners has the ports of the live tasks that listen on any.
type listeners struct {
	tasks    map[string]taskListeners
	services map[string]*serviceListeners
	changed  map[string]bool // the services to look at in the next round

	reports map[string]*api.TaskListeners // by live task, also if it listens nowhere
	surveys map[string]listenerSurvey     // by service

	waitsOfRound map[string]listenerWait // by service: see waitBesideSiblings

	unrecorded  map[string]bool // the services whose entry in targetListeners may be out of date
	isRecording bool            // a write to targetListeners is on its way
}

type taskListeners struct {
	service string
	ports   []uint32
}

type serviceListeners struct {
	tasksByPort map[uint32]int

	// The ports of the task that ended last count for its successor while no task listens.
	formerPorts []uint32
	wasStopped  bool // that task did not end by itself
}

func newListeners() *listeners {
	return &listeners{
		tasks: map[string]taskListeners{}, services: map[string]*serviceListeners{}, changed: map[string]bool{},
		reports: map[string]*api.TaskListeners{}, surveys: map[string]listenerSurvey{},
		waitsOfRound: map[string]listenerWait{}, unrecorded: map[string]bool{},
	}
}

// set replaces the ports of a task.
func (l *listeners) set(serviceID, taskID string, ports []uint32) {
	service := l.services[serviceID]
	if service == nil {
		service = &serviceListeners{tasksByPort: map[uint32]int{}}
		l.services[serviceID] = service
	}

	for _, port := range l.tasks[taskID].ports {
		service.tasksByPort[port]--
		if service.tasksByPort[port] == 0 {
			delete(service.tasksByPort, port)
		}
	}
	for _, port := range ports {
		service.tasksByPort[port]++
	}

	if len(ports) == 0 {
		delete(l.tasks, taskID)
	} else {
		l.tasks[taskID] = taskListeners{serviceID, ports}
	}
	l.changed[serviceID] = true
}

// noteTask takes in the change of a task, which is nil if it was deleted.
func (l *listeners) noteTask(id string, t *store.Task) {
	if t != nil && l.services[t.ServiceID] != nil {
		l.changed[t.ServiceID] = true
	}
	if t != nil && l.reports[id] != nil { // A report may come before its task runs.
		l.unrecorded[t.ServiceID] = true
	}

	if t != nil && t.Live() {
		return
	}

	delete(l.reports, id)
	known, listened := l.tasks[id]
	if !listened {
		return
	}
	l.set(known.service, id, nil)
	service := l.services[known.service]
	service.formerPorts = known.ports
	service.wasStopped = t == nil || t.State == api.TaskShutdown
}

// portsOf returns the ports that a new task of a service is to wait for.
func (l *listeners) portsOf(serviceID string) []uint32 {
	service := l.services[serviceID]
	if service == nil {
		return nil
	}
	if len(service.tasksByPort) == 0 {
		return service.formerPorts
	}
	ports := slices.Sorted(maps.Keys(service.tasksByPort))
	return ports[:min(len(ports), api.MaxListenerPorts)]
}

// assignListeners tells a task that has yet to run where its service listens.
func (d *Dispatcher) assignListeners(a *api.Assignment, svc *store.Service) {
	if svc.Job() {
		return // its tasks do not take over from each other
	}
	a.ServiceListens = d.listeners.portsOf(svc.Id)
	updating := swarm.UpdateState(svc.UpdateStatus.GetState()) == swarm.UpdateStateUpdating
	a.Updating = len(a.ServiceListens) > 0 && updating && a.Revision == svc.Revision
}

// noteListeners takes what a node says of its own tasks.
func (d *Dispatcher) noteListeners(n *node, batch *api.ListenerBatch) {
	n.session.reportsListeners = true
	d.retryHeldTasks()

	d.cfg.Store.View(func(tx store.ReadTx) {
		for _, report := range batch.GetTasks() {
			t, exists := tx.TaskRef(report.TaskId)
			if !exists || !t.Live() || t.NodeID() != n.id {
				continue
			}

			d.listeners.reports[report.TaskId] = report
			if len(movedPorts(tx.Service(t.ServiceID()), t.Revision())) > 0 {
				d.dirty.mark(store.KindTask, report.TaskId)
				d.schedule()
			}
			if svc := tx.Service(t.ServiceID()); svc != nil && len(svc.Ports) > 0 {
				d.listeners.unrecorded[t.ServiceID()] = true
				d.schedule()
			}
			if len(report.Ports) == 0 {
				continue
			}

			d.listeners.set(t.ServiceID(), report.TaskId, report.Ports)
			if d.spread.holds[t.ServiceID()] != nil {
				d.lookAgainAt(t.ServiceID())
			}
		}
	})
}

// lookAgainAt asks for a round for a service although the store has not changed.
func (d *Dispatcher) lookAgainAt(serviceID string) {
	d.dirty.mark(store.KindService, serviceID)
	d.schedule()
}

// refreshListeners updates the holds of the services that changed in this round, and forgets the ports that no task will inherit.
func (d *Dispatcher) refreshListeners(tx store.ReadTx, x *dirty) {
	for _, id := range x.keys[store.KindService] {
		d.listeners.changed[id] = true
	}

	if x.all { // A service may have been removed under the last leader.
		for _, id := range targetListeners.Names(tx, "") {
			d.listeners.unrecorded[id] = true
		}
	}

	for id := range d.listeners.changed {
		d.listeners.unrecorded[id] = true
		d.refreshHold(tx, id)

		service := d.listeners.services[id]
		unused := service != nil && len(service.tasksByPort) == 0 && d.spread.holds[id] == nil
		if unused && !service.expectsSuccessor(tx, tx.Service(id)) {
			delete(d.listeners.services, id)
		}
	}
	clear(d.listeners.changed)
	clear(d.listeners.waitsOfRound)

	d.recordTargetListeners(tx)
}

// expectsSuccessor reports whether a task is still to take over from the last one that listened. The service may be nil.
func (s *serviceListeners) expectsSuccessor(tx store.ReadTx, svc *store.Service) bool {
	if svc == nil {
		return false
	}
	switch swarm.UpdateState(svc.UpdateStatus.GetState()) {
	case swarm.UpdateStateUpdating, swarm.UpdateStatePaused, swarm.UpdateStateRollbackStarted:
		return true // a rollback needs the ports even if the new version has crashed
	}
	if !s.wasStopped {
		return false
	}

	found := false
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		found = t.State() < api.TaskRunning && t.Desired() < api.TaskShutdown
		return !found
	})
	return found
}

func checkListeners(node string, batch *api.ListenerBatch) error {
	isNoPort := func(port uint32) bool { return port == 0 || port > math.MaxUint16 }
	areInvalid := func(ports []uint32) bool {
		return len(ports) > api.MaxListenerPorts || slices.ContainsFunc(ports, isNoPort)
	}
	isInvalid := func(t *api.TaskListeners) bool {
		return areInvalid(t.Ports) || areInvalid(t.UndeclaredPorts) || areInvalid(t.OtherPorts)
	}
	if len(batch.GetTasks()) > api.MaxStatusReports || slices.ContainsFunc(batch.GetTasks(), isInvalid) {
		return errkind.Invalid("node %s: a report of listening ports may have %d tasks with %d ports each, from 1 to 65535",
			node, api.MaxStatusReports, api.MaxListenerPorts)
	}
	return nil
}
