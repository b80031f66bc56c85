// This file stops the stack of a rollout or storage history, and starts it again.

package data

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/store"
)

const (
	staysStopped = "nothing runs in a stopped stack"
	returnsWhole = "a start brings back what was stopped"
)

const (
	stopRoute  = "POST /skein/stacks/{id}/stop"
	startRoute = "POST /skein/stacks/{id}/start"
)

// judgeStopped is called for each container that starts. The caller has the lock.
func (w *world) judgeStopped(c *container) {
	if w.stopped {
		w.violate(staysStopped, "%s.%d starts", c.service, c.slot)
	}
}

// hasProgressed reports whether the leader calls a stop or start done.
func (w *world) hasProgressed(stack string) bool {
	var progress project.StopProgress
	err := w.call("GET /skein/stacks/{id}/stop", stack, nil, &progress)
	return err == nil && !slices.ContainsFunc(progress.Services, func(p project.Progress) bool { return p.State != project.Succeeded || p.Detail != "" })
}

func (w *world) awaitProgress(stack string, wait func(time.Duration)) bool {
	for end := time.Now().Add(3 * time.Minute); !w.hasProgressed(stack); wait(time.Second) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// awaitStop reports whether a stop gets done. From then on, no container may run.
func (w *world) awaitStop(stack string, wait func(time.Duration)) bool {
	if !w.awaitProgress(stack, wait) {
		return false
	}

	w.locked(func() {
		w.stopped = true
		for _, m := range w.machines {
			for _, c := range m.containers {
				if c.running {
					w.violate(staysStopped, "%s.%d runs on %s", c.service, c.slot, m.host)
				}
			}
		}
	})
	return true
}

func (w *world) startStack(stack string) error {
	w.locked(func() { w.stopped = false })
	return w.call(startRoute, stack, nil, nil)
}

// withStops has somebody try to stop the stack after each deploy or update, in some histories.
func (s script) withStops() script {
	if s.seed%6 != 1 {
		return s
	}

	random := rand.New(rand.NewPCG(s.seed, 8))
	var steps []step
	for _, next := range s.steps {
		steps = append(steps, next)
		if next.verb == "deploy" || next.verb == "update" {
			after := oneOf(random, time.Second, 20*time.Second, time.Minute)
			steps = append(steps, step{after: after, verb: "stop", target: oneOf(random, "reboot", "cut", "leader"), value: oneOf(random, "2", "30")})
		}
	}

	s.steps = steps
	return s
}

// servingSlots has the version and secret of each slot that serves. The caller has the lock.
func (r *rollouts) servingSlots() map[string]string {
	slots := map[string]string{}
	for _, p := range slices.Concat(r.serving(web), r.serving(worker)) {
		slots[fmt.Sprint(p.service, ".", p.slot)] = p.image + " " + p.secret
	}
	return slots
}

// stopAndStart keeps the stack stopped through a fault of all machines, and for some time after it.
func (r *rollouts) stopAndStart(fault string, length time.Duration) error {
	r.judge()
	var before map[string]string // nil unless all is well
	r.inspect(func(tx store.ReadTx) {
		r.stopping = true
		if r.isWell(tx) {
			before = r.servingSlots()
		}
	})
	defer r.locked(func() { r.stopping = false })

	if err := r.call(stopRoute, "shop", nil, nil); err != nil {
		return err
	}
	r.verdict = lastVerdict{}
	hasStopped := r.awaitStop("shop", r.wait)

	if _, err := r.apply(images{web: "good:0", worker: "good:0"}, true); err == nil {
		r.locked(func() { r.violate(staysStopped, "a deploy is admitted") })
	}
	if err := r.perform(step{verb: fault, target: "all", value: "6"}); err != nil {
		return err
	}
	r.wait(6*time.Second + length)

	if err := r.startStack("shop"); err != nil || before == nil {
		return err
	}
	hasStarted := r.awaitProgress("shop", r.wait)

	r.locked(func() {
		r.counts["stopped at rest"]++
		after := r.servingSlots()
		isSame := maps.Equal(before, after) || r.variant == "autoscale" // The autoscaler may go on at once.
		if !hasStopped || !hasStarted || !isSame {
			r.violate(returnsWhole, "stopped: %t, started: %t, with %v after %v", hasStopped, hasStarted, after, before)
		}
	})
	return nil
}

// stopAndStart ends every third storage history, so it changes no earlier draw. The ledger judges the data that the tasks start on.
func (s *site) stopAndStart(seed uint64) {
	if seed%3 != 0 || s.settle() != nil {
		return
	}

	err := s.call(stopRoute, "site", nil, nil)
	s.said(err, "stop")
	if err != nil {
		return
	}
	if !s.awaitStop("site", time.Sleep) {
		s.locked(func() { s.violate(staysStopped, "the stop does not end") })
	}

	s.recovers = false // An earlier state knows of no stop.
	acts := []act{
		{"backup restore while stopped", 3, s.withSubject(s.restoreBackup)},
		{"undo while stopped", 1, s.withSubject(s.undo)},
		{"rm while stopped", 2, s.tidyUp},
		{"drain", 1, s.drain},
		{"partition", 1, s.partition},
		{"daemon restart", 1, s.restart},
		{"leader change", 1, s.changeLeader},
	}
	if s.file[0].service == standbyKind.service {
		acts = append(acts, act{"failover while stopped", 5, s.failOver})
	}
	for range 4 {
		time.Sleep(s.upTo(8 * time.Second))
		s.draw(acts)
		s.locked(s.audit)
	}

	s.said(s.startStack("site"), "start")
	s.locked(func() { s.counts["stop"]++ })
}
