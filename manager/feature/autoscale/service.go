package autoscale

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/api/route"
	"skein/manager/api/usagepb"
	"skein/manager/feature/usage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/decision"
	"skein/runtime/reason"
)

// service is what a leader remembers of one service.
type service struct {
	id       string
	revision uint64  // whose labels were read
	scaler   *scaler // nil: it is not autoscaled
	sizer    *sizer  // nil: its resources are not observed
	status   load.Status
}

// refresh follows the service's labels, and returns the tasks to measure.
func (s *service) refresh(tx store.ReadTx) (tasks []usage.Task) {
	svc := tx.Service(s.id)
	if svc == nil {
		return nil
	}
	if svc.Revision != s.revision {
		s.configure(tx, svc)
		s.revision = svc.Revision // not before: without its history, nothing is decided
	}
	resize := adjusted.Resizes.Get(tx, s.id)
	if s.sizer == nil && resize.Version == 0 && (s.scaler == nil || !s.scaler.ByUsage()) {
		return nil
	}
	tx.EachTaskOfService(s.id, func(t store.TaskRef) bool {
		if t.Live() && t.Desired() <= api.TaskRunning && !orchestrator.Unreachable(tx, t, time.Now()) {
			tasks = append(tasks, usage.Task{ID: t.ID(), NodeID: t.NodeID(), Limits: s.limitsOf(t, svc.Revs[t.Revision()], resize.Value)})
		}
		return true
	})
	return tasks
}

// limitsOf returns the limits that a task is to have; nil if they are not adjusted. A program often needs more to start than its running
// tasks have used within the window, so a young task keeps what the spec and the bounds allow.
func (s *service) limitsOf(t store.TaskRef, spec *swarm.ServiceSpec, r adjusted.Resize) *usagepb.Limits {
	if spec == nil || r.From == (load.Size{}) || r.From != load.SizeOf(spec) {
		return nil
	}
	l := &usagepb.Limits{
		NanoCpus: r.To.CPU.Limit, MemoryBytes: r.To.Memory.Limit, MemoryReservationBytes: r.To.Memory.Reservation, FixedSwap: spec.TaskTemplate.Resources.SwapBytes != nil,
	}
	if s.sizer != nil && (t.Started() == 0 || time.Since(time.Unix(0, t.Started())) < min(startupTime, s.sizer.Window)) {
		l.NanoCpus = max(l.NanoCpus, min(r.From.CPU.Limit, s.sizer.CPU.Max))
		l.MemoryBytes = max(l.MemoryBytes, min(r.From.Memory.Limit, s.sizer.Memory.Max))
	}
	return l
}

func (s *service) configure(tx store.ReadTx, svc *store.Service) {
	s.scaler = nil
	if policy, err := load.ParseAutoscale(svc.Spec.Labels); err == nil && load.Autoscaled(svc.Spec) {
		s.scaler = &scaler{Autoscale: policy, labels: svc.Spec.Labels, routed: len(route.Of(svc.Spec.Labels)) > 0}
	}
	policy, err := load.ParseResources(svc.Spec.Labels)
	switch {
	case err != nil:
		s.sizer = nil
	case s.sizer == nil:
		s.sizer = &sizer{Resources: policy, history: histories.Get(tx, s.id).Value, killsFrom: time.Now(), saved: time.Now()}
	default:
		s.sizer.Resources = policy
	}
}

// decide returns the changes of one round.
func (s *service) decide(tx store.ReadTx, used usage.Round, free room, now time.Time) []*api.Change {
	svc := tx.Service(s.id)
	if svc == nil {
		return leftovers(tx, s.id)
	}
	if svc.Revision != s.revision {
		return nil // it changed while nodes were asked
	}
	o := observe(tx, svc, used, now)
	s.status = load.Status{}
	changes := remove(tx, adjusted.Scales, s.id)
	if s.scaler != nil {
		s.status.Scaling, changes = s.scaler.decide(tx, o)
	}
	more := remove(tx, histories, s.id)
	if s.sizer != nil {
		s.status.Resources, more = s.sizer.decide(tx, o, free)
	}
	if load.ResourceMode(svc.Spec) != load.ModeAuto {
		more = append(more, restoreSize(tx, o)...)
	}
	return append(changes, more...)
}

// leftovers deletes all documents of a service.
func leftovers(tx store.ReadTx, id string) []*api.Change {
	return slices.Concat(remove(tx, adjusted.Scales, id), remove(tx, adjusted.Resizes, id), remove(tx, histories, id))
}

func remove[T any](tx store.ReadTx, c store.Collection[T], id string) []*api.Change {
	if tx.Document(c.ID(id)) == nil {
		return nil
	}
	return []*api.Change{c.Delete(id)}
}

// observation is a service in one round.
type observation struct {
	svc      *store.Service
	now      time.Time
	running  []runningTask
	starting bool      // a task is on its way
	missing  string    // why a running task was not measured
	refused  string    // why a task does not have its limits
	killed   time.Time // when a task was last killed at its memory limit
	frozen   bool
	updating bool
}

type runningTask struct {
	usage.Use
	measured bool
	age      time.Duration
}

func observe(tx store.ReadTx, svc *store.Service, used usage.Round, now time.Time) *observation {
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	o := &observation{svc: svc, now: now, frozen: decision.Frozen(tx, svc), updating: state == swarm.UpdateStateUpdating || state == swarm.UpdateStateRollbackStarted}
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		switch {
		case t.State() == api.TaskFailed:
			why := t.Status().Why()
			reachedLimit := why.Code == reason.OutOfMemory && why.Node == ""
			if at := time.Unix(0, t.Updated()); at.After(o.killed) && reachedLimit {
				o.killed = at
			}
		case !t.Live() || t.Desired() != api.TaskRunning || orchestrator.Unreachable(tx, t, now):
		case t.State() < api.TaskRunning:
			o.starting = true
		default:
			o.addRunning(tx, t, used)
		}
		return true
	})
	return o
}

func (o *observation) addRunning(tx store.ReadTx, t store.TaskRef, used usage.Round) {
	use, measured := used.Tasks[t.ID()]
	err := used.Failed[t.NodeID()]
	o.running = append(o.running, runningTask{use, measured, o.now.Sub(time.Unix(0, t.Started()))})
	switch {
	case err != nil:
		o.missing = fmt.Sprintf("node %s: %.200s", tx.Node(t.NodeID()).GetHostname(), err)
	case !measured:
		o.missing = cmp.Or(o.missing, "a task is not measured yet")
	case use.LimitsError != "":
		o.refused = fmt.Sprintf("task %s keeps its limits: %s", t.ID(), use.LimitsError)
	}
}
