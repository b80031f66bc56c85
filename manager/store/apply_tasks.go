package store

import (
	"encoding/hex"

	"skein/manager/api"
	"skein/manager/store/allocator"
	"skein/manager/store/tasktable"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// stamp is the version and time of the entry being applied.
func (s *state) stamp() tasktable.Stamp { return tasktable.Stamp{Version: s.version, Time: s.time} }

// createTasks makes the tasks of one revision. Tasks that name a node (global services) are placed at once, unless the placement controller
// has to see first whether what they reserve is there; one for which that node has no room waits there with the reason.
func (s *state) createTasks(c *api.TaskCreate) error {
	svc, err := s.creating(c.ServiceId, c.Revision)
	if err != nil {
		return err
	}
	for _, it := range c.Items {
		if err := s.createTask(svc, c.Revision, it, c.Defer); err != nil {
			return err
		}
	}
	return nil
}

// creating is the service of which tasks of a revision are to be made.
func (s *state) creating(service string, revision uint64) (*Service, error) {
	svc := s.services.get(service)
	if svc == nil {
		return nil, errkind.NotFound("service %s not found", service)
	}
	if svc.Revs[revision] == nil {
		return nil, errkind.Conflict("service %s has no revision %d any more: it was updated meanwhile", svc.Name, revision)
	}
	return svc, nil
}

func (s *state) createTask(svc *Service, revision uint64, it *api.TaskCreate_Item, later bool) error {
	slot, node, generation, desired := it.Slot, it.NodeId, it.Generation, it.Desired
	if slot == 0 && node == "" {
		return errkind.Invalid("service %s: a task needs a slot or a node", svc.Name)
	}
	if node != "" && !s.alloc.HasNode(node) {
		return errkind.NotFound("service %s: node %s not found", svc.Name, node)
	}
	idNode := node
	if slot != 0 {
		idNode = ""
	}
	if t := s.tasks.Newest(svc.Id, slot, node); t != 0 && s.tasks.Ref(t).Generation() >= generation {
		return errkind.Conflict("service %s: slot %d%s has generation %d already", svc.Name, slot, idNode, s.tasks.Ref(t).Generation())
	}
	if desired == uint32(api.TaskNew) {
		desired = uint32(api.TaskRunning)
	}
	t := s.tasks.Create(&tasktable.NewTask{
		ServiceID: svc.Id, Slot: slot, NodeID: node, Generation: generation, Revision: revision, Desired: api.TaskState(desired),
		StartAfter: it.StartAfter, Restarts: it.Restarts,
	}, s.stamp())
	if node != "" && !later {
		if err := s.place(t, node); err != nil {
			s.tasks.SetStatus(t, s.waiting(t, refusalOf(err)), nil, s.stamp())
		}
	}
	s.changed(t)
	return nil
}

// refusal is why a task gets no node: a text, and an encoded reason.
type refusal struct{ text, code string }

func refusalOf(err error) refusal { return refusal{err.Error(), reason.Of(err).Encode()} }

func (s *state) waiting(id tasktable.Row, why refusal) *api.TaskReport {
	r := s.tasks.Ref(id)
	status := &api.TaskReport{TaskId: r.ID(), State: uint32(r.State()), Time: s.time, Message: tasktable.PendingMessage, Err: why.text}
	if s.level() >= levelWaitReasons {
		status.Reason = why.code
	}
	return status
}

// request is what tasks of a revision need; nil if the revision is gone.
func (s *state) request(service string, revision uint64) *allocator.TaskRequest {
	k := revKey{service, revision}
	if r := s.requests[k]; r != nil {
		return r
	}
	svc := s.services.get(service)
	if svc == nil || svc.Revs[revision] == nil {
		return nil
	}
	r := taskRequest(svc.Revs[revision], func(id string) bool { return s.networks.get(id).GetInternal() })
	s.requests[k] = r
	return r
}

// place gives a task its node and all it needs there.
func (s *state) place(t tasktable.Row, node string) error {
	r := s.tasks.Ref(t)
	service := r.ServiceID()
	known := s.request(service, r.Revision())
	if known == nil {
		return errkind.NotFound("service %s or its revision %d is gone", service, r.Revision())
	}
	req := *known
	req.NodeID = node
	if len(req.HostPorts) > 0 {
		req.TaskID = r.ID()
	}
	mark := s.j.Mark()
	if err := s.claimSpecial(t, service, node, known); err != nil {
		s.j.Rollback(mark)
		return err
	}
	if err := s.alloc.PlaceTask(&req, &s.grant); err != nil {
		s.j.Rollback(mark)
		return err
	}
	s.tasks.Assign(t, node, &s.grant, s.stamp())
	return nil
}

// noneOr reports whether a column that may be left out has n values.
func noneOr(n int, values []string) bool { return len(values) == 0 || len(values) == n }

// placeTasks places each task or refuses it alone. What could not be allocated is said on the task.
func (s *state) placeTasks(p *api.TaskPlacement) ([]ItemError, error) {
	if len(p.NodeIds) != len(p.TaskIds) || !noneOr(len(p.TaskIds), p.Refused) || !noneOr(len(p.Refused), p.Codes) {
		return nil, errkind.Invalid("placement of %d tasks names %d nodes and %d reasons", len(p.TaskIds), len(p.NodeIds), len(p.Refused))
	}
	var refused []ItemError
	for i, id := range p.TaskIds {
		why := refusal{column(p.Refused, i), column(p.Codes, i)}
		t := s.tasks.Lookup(id)
		if t == 0 {
			refused = append(refused, ItemError{id, errkind.NotFound("task %s not found", id)})
		} else if err := s.placeItem(t, p.NodeIds[i], why); err != nil {
			refused = append(refused, ItemError{id, err})
		}
	}
	return refused, nil
}

func (s *state) placeItem(t tasktable.Row, node string, why refusal) error {
	r := s.tasks.Ref(t)
	switch own := r.NodeID(); {
	case r.State() >= api.TaskAssigned:
		return errkind.Conflict("task %s is placed on node %s already", r.Num(), own)
	case r.Desired() > api.TaskRunning:
		return errkind.Conflict("task %s is not wanted any more", r.Num())
	case why.text != "":
		s.explain(t, why)
		return nil
	case own != "" && own != node:
		return errkind.Conflict("task %s belongs to node %s", r.Num(), own)
	case !s.alloc.HasNode(node):
		return errkind.NotFound("node %s not found", node)
	}
	if err := s.place(t, node); err != nil {
		s.explain(t, refusalOf(err))
		return err
	}
	s.changed(t)
	return nil
}

// explain says on a waiting task why it waits; the same reason twice changes nothing.
func (s *state) explain(t tasktable.Row, why refusal) {
	if s.tasks.Ref(t).Status().GetErr() == why.text {
		return
	}
	s.tasks.SetStatus(t, s.waiting(t, why), nil, s.stamp())
	s.changed(t)
}

// reportTask takes an observation in. The state never goes back; an ended task frees what it held.
func (s *state) reportTask(r *api.TaskReport) error {
	t := s.tasks.Lookup(r.TaskId)
	if t == 0 {
		return errkind.NotFound("task %s not found", r.TaskId)
	}
	return s.report(t, r, nil)
}

// report takes what was said of a task. container, if there is one, stands for the report's container id.
func (s *state) report(t tasktable.Row, r *api.TaskReport, container []byte) error {
	row := s.tasks.Ref(t)
	state, before := api.TaskState(r.State), row.State()
	switch own := row.NodeID(); {
	case state.String() == "unknown":
		return errkind.Invalid("task %s: state %d is not known", row.Num(), r.State)
	case before < api.TaskAssigned:
		return errkind.Denied("task %s is not placed on any node: report of node %s refused", row.Num(), r.NodeId)
	case own != r.NodeId:
		return errkind.Denied("task %s belongs to node %s: report of node %s refused", row.Num(), own, r.NodeId)
	case state < before || (state == before && sameReport(s.tasks.Ref(t).Status(), r, container)):
		return nil
	}
	s.observe(t, r, container)
	return nil
}

// observe stores what was said of a task, and with it its state.
func (s *state) observe(t tasktable.Row, r *api.TaskReport, container []byte) {
	held := s.tasks.Ref(t).Live()
	s.tasks.SetStatus(t, r, container, s.stamp())
	if held && !s.tasks.Ref(t).Live() {
		s.release(t, s.time)
	}
	s.changed(t)
}

// sameReport reports whether b says nothing that a did not say; the time alone is nothing new.
func sameReport(a, b *api.TaskReport, container []byte) bool {
	if a == nil || b.Ran > a.Ran || len(a.Ports) != len(b.Ports) {
		return false
	}
	for i, p := range a.Ports {
		if q := b.Ports[i]; p.Published != q.Published || p.Target != q.Target || p.Protocol != q.Protocol || p.Mode != q.Mode {
			return false
		}
	}
	id := b.ContainerId
	if len(container) > 0 {
		id = hex.EncodeToString(container)
	}
	return a.State == b.State && a.Message == b.Message && a.Err == b.Err && a.ContainerId == id && a.Pid == b.Pid && a.ExitCode == b.ExitCode
}

func (s *state) orphan(t tasktable.Row, why string) {
	row := s.tasks.Ref(t)
	s.observe(t, &api.TaskReport{TaskId: row.ID(), State: uint32(api.TaskOrphaned), Time: s.time, Message: why,
		NodeId: row.NodeID()}, nil)
}

// desireTasks raises what tasks shall reach. A task that is gone, or wanted no longer anyway, needs nothing.
func (s *state) desireTasks(d *api.TaskDesire) error {
	if err := checkDesired(d.Desired); err != nil {
		return err
	}
	for _, id := range d.TaskIds {
		if t := s.tasks.Lookup(id); t != 0 {
			if d.Reason != "" && d.Desired > uint32(s.tasks.Ref(t).Desired()) {
				s.changeExtra(id, func(x *api.TaskExtra) { x.Reason = d.Reason })
			}
			s.desire(t, d.Desired)
		}
	}
	return nil
}

func checkDesired(desired uint32) error {
	if api.TaskState(desired).String() == "unknown" {
		return errkind.Invalid("desired state %d is not known", desired)
	}
	return nil
}

func (s *state) desire(t tasktable.Row, desired uint32) {
	if desired > uint32(s.tasks.Ref(t).Desired()) {
		s.tasks.SetDesired(t, api.TaskState(desired), s.stamp())
		s.changed(t)
	}
}

// deleteTasks forgets tasks that ended or never started; one that holds its node's resources is refused alone.
func (s *state) deleteTasks(d *api.TaskDelete) ([]ItemError, error) {
	var refused []ItemError
	for _, id := range d.TaskIds {
		if t := s.tasks.Lookup(id); t != 0 {
			if err := s.deleteTask(t); err != nil {
				refused = append(refused, ItemError{id, err})
			}
		}
	}
	return refused, nil
}

func (s *state) deleteTask(t tasktable.Row) error {
	if r := s.tasks.Ref(t); r.Live() {
		return errkind.Precondition("task %s is %s on node %s: it must end before it can be deleted", r.Num(), r.State(),
			r.NodeID())
	}
	s.removeTask(t)
	return nil
}
