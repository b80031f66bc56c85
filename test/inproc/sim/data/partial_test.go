// This file models nodes and replicas that fail only in part, and the conditions that the leader records for them.

package data

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/dispatcher"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/runtime/backoff"
)

// partialFault is a fault of a node whose daemon still answers.
type partialFault struct {
	kind      api.NodeCondition_Kind
	detection time.Duration // how long the real check may take to find it
	began     time.Time
	until     time.Time
}

// conditionHold is for how long a condition outlasts its fault.
const conditionHold = 10 * time.Second

// nodeFaults are keyed by their verb in scripts.
var nodeFaults = map[string]partialFault{
	"disk-full":  {kind: api.NodeCondition_DISK_FULL, detection: 3 * time.Second},
	"disk-hung":  {kind: api.NodeCondition_DISK_STALLED, detection: 12 * time.Second},
	"disk-dead":  {kind: api.NodeCondition_DISK_FAILED, detection: 3 * time.Second},
	"supervisor": {kind: api.NodeCondition_SUPERVISOR_STALLED, detection: 12 * time.Second},
	"tunnel":     {kind: api.NodeCondition_OVERLAY_BLOCKED, detection: 10 * time.Second},
	"memory":     {kind: api.NodeCondition_MEMORY_LOW, detection: 6 * time.Second},
}

// sickness is how a replica answers that still accepts connections.
type sickness struct {
	fails bool
	// holdsRequests: proxies prefer tasks with fewer open requests, so it gets few.
	holdsRequests bool
	until         time.Time
}

var sicknesses = map[string]sickness{
	"slow":    {holdsRequests: true},
	"hanging": {holdsRequests: true, fails: true},
	"failing": {fails: true},
}

func (s script) hasPartialFaults() bool { return s.seed%4 == 3 }

// withPartialFaults adds a fault shortly before or after each deploy of every fourth script.
func (s script) withPartialFaults() script {
	if !s.hasPartialFaults() {
		return s
	}
	random := rand.New(rand.NewPCG(s.seed, 5))
	var steps []step
	for _, next := range s.steps {
		if next.verb != "deploy" && next.verb != "update" {
			steps = append(steps, next)
			continue
		}
		fault := s.randomPartialFault(random)
		if random.IntN(2) == 0 {
			steps = append(steps, next, fault)
			continue
		}
		fault.after, next.after = next.after, 3*fault.after
		steps = append(steps, fault, next)
	}
	s.steps = steps
	return s
}

func (s script) randomPartialFault(random *rand.Rand) step {
	fault := step{after: time.Duration(random.IntN(50)) * 100 * time.Millisecond}
	if random.IntN(4) == 0 {
		fault.verb = oneOf(random, slices.Sorted(maps.Keys(sicknesses))...)
		fault.target = web
		fault.value = oneOf(random, "6", "25")
		return fault
	}
	fault.verb = oneOf(random, slices.Sorted(maps.Keys(nodeFaults))...)
	fault.target = fmt.Sprint("n", random.IntN(s.nodes))
	fault.value = oneOf(random, "6", "25", "999", "999")
	if fault.verb == "supervisor" {
		fault.value = oneOf(random, "4", "15") // The daemon resumes or replaces it.
	}
	return fault
}

// breakFor gives a machine a fault, unless it still has one. The caller has the lock.
func (m *machine) breakFor(verb string, length time.Duration) {
	if m.isImpaired() {
		return
	}
	m.w.note("%s: %s for %v", m.host, verb, length)
	m.fault = nodeFaults[verb]
	m.fault.began = time.Now()
	m.fault.until = time.Now().Add(length)
}

// suffers reports whether a machine really has a fault now. The caller has the lock.
func (m *machine) suffers(kind api.NodeCondition_Kind) bool {
	return m.fault.kind == kind && time.Now().Before(m.fault.until)
}

// isImpaired reports whether a machine has a fault, or may still have the condition of one. The caller has the lock.
func (m *machine) isImpaired() bool { return time.Since(m.fault.until) < conditionHold }

// isDetected reports whether a machine has a condition. The caller has the lock.
func (m *machine) isDetected() bool {
	found := m.fault.began.Add(m.fault.detection)
	return m.isImpaired() && found.Before(m.fault.until) && time.Now().After(found)
}

// conditions returns what the dispatcher would record, by node ID.
func (w *world) conditions(tx store.ReadTx) map[string]api.Conditions {
	kinds := map[string]api.NodeCondition_Kind{}
	var unfit, ready int
	w.locked(func() {
		for _, m := range w.machines {
			node := tx.Node(m.id)
			isUnfit := m.isDetected() && w.defect != unaware
			if isUnfit {
				kinds[m.id] = m.fault.kind
			}
			if node == nil || node.Status.GetState() != "ready" || node.Availability == "drain" {
				continue
			}
			ready++
			if isUnfit {
				unfit++
			}
		}
	})
	all := map[string]api.Conditions{}
	for id, kind := range kinds {
		all[id] = api.Conditions{{Kind: kind, Detail: kind.String(), Widespread: dispatcher.Widespread(unfit, ready)}}
	}
	return all
}

// asRecorded returns a report as the dispatcher would record it.
func asRecorded(tx store.ReadTx, t *store.Task, report *api.TaskReport) *api.TaskReport {
	report = proto.CloneOf(report)
	orchestrator.ExcuseByNode(tx, t, report, tx.Node(t.NodeID).Conditions())
	return report
}

// awaitsCondition reports whether a failure has to wait until the leader knows of the node's bad disk. A real node checks itself when a
// task fails, and sends the result first.
func (m *machine) awaitsCondition(tx store.ReadTx, report *api.TaskReport) (waits bool) {
	if api.TaskState(report.GetState()) != api.TaskFailed || m.w.defect == unaware {
		return false
	}
	m.w.locked(func() { waits = m.diskError() != nil && len(tx.Node(m.id).Conditions()) == 0 })
	return waits
}

// diskError returns the error of a write. The caller has the lock.
func (m *machine) diskError() error {
	switch {
	case m.suffers(api.NodeCondition_DISK_FULL):
		return syscall.ENOSPC
	case m.suffers(api.NodeCondition_DISK_FAILED):
		return syscall.EIO
	}
	return nil
}

// awaitEngine waits while the machine can do nothing with containers.
func (m *machine) awaitEngine(ctx context.Context) error {
	for {
		var stalled bool
		m.w.locked(func() {
			stalled = m.suffers(api.NodeCondition_SUPERVISOR_STALLED) || m.suffers(api.NodeCondition_DISK_STALLED)
			if m.suffers(api.NodeCondition_DISK_STALLED) && m.cutUntil.Before(m.fault.until) {
				m.cutUntil = m.fault.until // An agent that cannot record an order falls silent.
			}
		})
		if !stalled {
			return nil
		}
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// awaitPath holds a task back until the leader has heard of its blocked tunnel, as the agent does.
func (m *machine) awaitPath(ctx context.Context) error {
	for {
		var isUnjudged bool
		m.w.rollouts.inspect(func(tx store.ReadTx) {
			isUnjudged = m.suffers(api.NodeCondition_OVERLAY_BLOCKED) && len(tx.Node(m.id).Conditions()) == 0
		})
		if !isUnjudged {
			return nil
		}
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// killsNewProcesses reports whether the machine is out of memory. That begins only when its condition is recorded, because a real node
// sends a condition before the failures that it explains.
func (m *machine) killsNewProcesses() (kills bool) {
	m.w.rollouts.inspect(func(tx store.ReadTx) {
		kills = m.suffers(api.NodeCondition_MEMORY_LOW) && tx.Node(m.id).Conditions().Has(api.NodeCondition_MEMORY_LOW)
	})
	return kills
}

// writeRecord is the write with which the engine creates or starts a container.
func (m *machine) writeRecord(ctx context.Context) error {
	err := m.awaitEngine(ctx)
	if err == nil {
		m.w.locked(func() { err = m.diskError() })
	}
	return err
}

// sicken hits one of several replicas. It spares a version that is being judged, which would no longer be a good one.
func (r *rollouts) sicken(verb string, length time.Duration) error {
	err := errNothing
	r.locked(func() {
		serving := r.serving(web)
		if len(serving) < 2 || r.open != nil && r.open.image == serving[0].image {
			return
		}
		serving[0].sick = sicknesses[verb]
		serving[0].sick.until = time.Now().Add(length)
		err = nil
	})
	return err
}

func (p *process) failsRequests() bool {
	return behaviour(p.image) == answersErrors || p.sick.fails && time.Now().Before(p.sick.until)
}

// nextTarget chooses the process for a request. The caller has the lock.
func (r *rollouts) nextTarget(targets []*process) *process {
	r.requests++
	p := targets[r.requests%len(targets)]
	if p.sick.holdsRequests && time.Now().Before(p.sick.until) && r.requests%11 != 0 {
		return targets[(r.requests+1)%len(targets)]
	}
	return p
}
