package store

import (
	"math"

	"skein/manager/api"
	"skein/manager/store/tasktable"
	"skein/runtime/errkind"
)

// Packed kinds of changes say what plain ones say in a few bytes a task. Each is a kind of its own.

// slots walks through the tasks that runs name: f gets each one's slot, or its node's index and id, and its generation.
func (s *state) slots(r *api.TaskRuns, f func(slot uint64, node string, generation uint32) error) error {
	if len(r.GetRuns())%3 != 0 {
		return errkind.Invalid("tasks of service %s: %d numbers of runs, want three each", r.GetServiceId(), len(r.GetRuns()))
	}
	slot, generation, nodes := int64(0), int64(0), r.GetByNode()
	for runs := r.GetRuns(); len(runs) > 0; runs = runs[3:] {
		slot, generation = slot+runs[0], generation+runs[2]
		count := runs[1]
		switch {
		case slot < 0 || count < 0 || count > maxRun || generation < 0 || generation > math.MaxUint32:
			return errkind.Invalid("tasks of service %s: run of %d at slot %d, generation %d is out of bounds", r.ServiceId, count, slot, generation)
		case slot == 0:
			if count > int64(len(nodes)) {
				return errkind.Invalid("tasks of service %s: %d by node, only %d nodes named", r.ServiceId, count, len(nodes))
			}
			for _, n := range nodes[:count] {
				if err := f(0, s.alloc.NodeAt(n), uint32(generation)); err != nil {
					return err
				}
			}
			nodes = nodes[count:]
		default:
			for range count {
				if err := f(uint64(slot), "", uint32(generation)); err != nil {
					return err
				}
				slot++
			}
		}
	}
	return nil
}

// maxRun bounds what a few damaged bytes can ask for.
const maxRun = 1 << 20

func (s *state) createPacked(c *api.PackedCreate) error {
	svc, err := s.creating(c.Tasks.GetServiceId(), c.Revision)
	if err != nil {
		return err
	}
	it := &api.TaskCreate_Item{Desired: c.Desired}
	return s.slots(c.Tasks, func(slot uint64, node string, generation uint32) error {
		it.Slot, it.NodeId, it.Generation = slot, node, generation
		return s.createTask(svc, c.Revision, it, false)
	})
}

// placePacked places each task or refuses it alone.
func (s *state) placePacked(p *api.PackedPlacement) ([]ItemError, error) {
	var refused []ItemError
	i, reasons := 0, p.Reasons
	service := p.Tasks.GetServiceId()
	err := s.slots(p.Tasks, func(slot uint64, own string, generation uint32) error {
		if i >= len(p.Nodes) {
			return errkind.Invalid("placement of more than %d tasks names %d nodes", i, len(p.Nodes))
		}
		index, why := p.Nodes[i], refusal{}
		if i++; index == 0 {
			if len(reasons) == 0 || int(reasons[0]) >= len(p.Texts) || !noneOr(len(p.Texts), p.Codes) {
				return errkind.Invalid("placement: task %d has neither node nor reason", i)
			}
			why, reasons = refusal{p.Texts[reasons[0]], column(p.Codes, int(reasons[0]))}, reasons[1:]
		}
		err := s.placeAt(service, slot, own, generation, s.alloc.NodeAt(index), why)
		if err != nil {
			refused = append(refused, ItemError{api.TaskID(service, slot, own, generation), err})
		}
		return nil
	})
	if err == nil && i != len(p.Nodes) {
		err = errkind.Invalid("placement of %d tasks names %d nodes", i, len(p.Nodes))
	}
	return refused, err
}

func (s *state) placeAt(service string, slot uint64, own string, generation uint32, node string, why refusal) error {
	t := s.tasks.At(service, slot, own, generation)
	if t == 0 {
		return errkind.NotFound("task %s not found", api.TaskID(service, slot, own, generation))
	}
	return s.placeItem(t, node, why)
}

// named calls f for the tasks that are there of those that runs name.
func (s *state) named(all []*api.TaskRuns, f func(tasktable.Row)) error {
	for _, runs := range all {
		err := s.slots(runs, func(slot uint64, node string, generation uint32) error {
			if t := s.tasks.At(runs.GetServiceId(), slot, node, generation); t != 0 {
				f(t)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *state) deletePacked(d *api.PackedDelete) ([]ItemError, error) {
	var refused []ItemError
	err := s.named(d.Tasks, func(t tasktable.Row) {
		id := s.tasks.Ref(t).Num()
		if err := s.deleteTask(t); err != nil {
			refused = append(refused, ItemError{id.String(), err})
		}
	})
	return refused, err
}

func (s *state) desirePacked(d *api.PackedDesire) error {
	if err := checkDesired(d.Desired); err != nil {
		return err
	}
	return s.named(d.Tasks, func(t tasktable.Row) { s.desire(t, d.Desired) })
}

// reportPacked takes many observations in; each may be refused alone.
func (s *state) reportPacked(p *api.PackedReports) ([]ItemError, error) {
	c, err := newReportColumns(p)
	if err != nil {
		return nil, err
	}
	var refused []ItemError
	for i := range c.n {
		id, r, container := c.next(i)
		t := s.tasks.Find(id)
		r.NodeId = s.alloc.NodeAt(c.node)
		if t == 0 {
			err = errkind.NotFound("task %s not found", id)
		} else {
			err = s.report(t, r, container)
		}
		if err != nil {
			refused = append(refused, ItemError{id.String(), err})
		}
	}
	return refused, nil
}
