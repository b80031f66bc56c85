package diagnose

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/runtime/reason"
)

// outOfMemory explains a kill by the kernel.
func (s *service) outOfMemory(check, victim string, t api.Task, belowLimit bool) Finding {
	if limit := limits(t.Spec).MemoryBytes; limit > 0 && !belowLimit {
		return problem(check, s.update("--limit-memory {}", mebibytes(2*limit)), "the kernel killed %s at its memory limit of %s", victim, printable.Bytes(limit))
	}

	fix := Fix{}.WithNote("Run fewer replicas, or add memory or a machine. If a service leaks, give it a memory limit.")
	found := problem(check, fix, "%s was killed because node %s ran out of memory", victim, s.hostOf(t.NodeID))

	canAskNodes := s.reports != nil
	if !canAskNodes {
		return found
	}
	if users := s.report(t.NodeID).MemoryUsers; len(users) > 0 {
		found = found.With("its largest users now: " + users.String())
	}
	return found
}

// recentMemoryKill explains a kill that the service's health reports, although its tasks run.
func (s *service) recentMemoryKill(r health.Reason) Finding {
	const check = "memory-kill"

	if last, found := s.lastKilled(); found {
		return s.outOfMemory(check, s.taskName(last), last, last.Reason.Node != "")
	}

	for _, t := range s.samples() {
		if q := s.inquire(t); q.MemoryKills > 0 {
			return s.outOfMemory(check, "a process inside "+s.taskName(t), t, q.KilledBelowLimit)
		}
	}
	return problem(check, run("skein top").WithNote("It shows whether a task or its node is short of memory."), "%s", r.Text)
}

// pastShortage reports that a node ran out although the service is healthy again, as after a start-first update without room for two.
func (s *service) pastShortage() []Finding {
	last, found := s.lastKilled()
	if !found || last.Reason.Node == "" {
		return nil
	}

	victim := s.taskName(last) + " " + printable.Duration(s.now.Sub(last.Status.Timestamp)) + " ago"
	finding := s.outOfMemory("memory-kill", victim, last, true)
	finding.Severity = checkup.Advice
	return []Finding{finding}
}

// lastKilled returns the latest task that the kernel has killed for lack of memory, if that was recently.
func (s *service) lastKilled() (_ api.Task, found bool) {
	killed := where(slices.Concat(s.slots...), func(t api.Task) bool {
		return t.Reason.Code == reason.OutOfMemory && s.now.Sub(t.Status.Timestamp) <= health.KillNotice
	})
	if len(killed) == 0 {
		return api.Task{}, false
	}
	return slices.MaxFunc(killed, func(a, b api.Task) int { return a.Status.Timestamp.Compare(b.Status.Timestamp) }), true
}
