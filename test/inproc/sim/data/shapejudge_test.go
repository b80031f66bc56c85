// This file judges the rollouts of a service of any shape. Like judge_test.go, it reads orders and verdicts from the store, and holds them
// against what the processes did. Only judge takes the lock itself.

package data

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

const (
	retryIsFree      = "a retry costs no further replica"
	runsEverywhere   = "what has succeeded runs wherever it is wanted"
	brokenFirst      = "broken slots go first"
	lastGoodStandsIn = "the last good version stands in for a misfit"
	mountsFirst      = "mounts are prepared first"
	neverTwo         = "a writer or a singleton never runs twice"
)

// newsTime is how long the leader may need to hear from a node that can reach it.
const newsTime = 3 * time.Second

func (h *shaped) noteDisturbances() {
	for _, m := range h.machines {
		_, isKnown := h.disturbedAt[m]
		hasJoined := !isKnown && m.kind != ""
		if hasJoined || !m.reaches() || !h.activeAt[m].IsZero() {
			h.disturbedAt[m] = time.Now()
			h.lastFault = time.Now()
		}
	}
}

// isSteady reports whether a node has been in order for long enough that the leader knows it, and all that has happened there.
func (h *shaped) isSteady(m *machine) bool {
	return m.reaches() && time.Since(h.disturbedAt[m]) > newsTime+time.Second && time.Since(h.electedAt) > newsTime
}

func (h *shaped) allAreSteady() bool {
	return !slices.ContainsFunc(h.machines, func(m *machine) bool { return !h.isSteady(m) })
}

// wantsTaskOn reports whether a global service has a slot on a node. An image that suits no node takes no slot away.
func (h *shaped) wantsTaskOn(v release, m *machine) bool {
	return v.suits(m) || v.allows(m) && !slices.ContainsFunc(h.machines, v.suits)
}

// demand returns how many tasks are wanted of a version, and for how many of those the machines have room.
func (h *shaped) demand(svc *store.Service, v release, machines []*machine) (wanted, placeable int) {
	for _, m := range machines {
		if h.wantsTaskOn(v, m) {
			wanted++
		}
		if v.fits(m) {
			placeable++
		}
	}

	if mode := svc.Spec.Mode; mode.Replicated != nil {
		wanted = int(*mode.Replicated.Replicas)
	} else if mode.ReplicatedJob != nil {
		wanted = int(*mode.ReplicatedJob.TotalCompletions)
	}
	if placeable > 0 && !h.isOnePerNode() {
		return wanted, wanted
	}
	return wanted, min(wanted, placeable)
}

func (h *shaped) canWork(v release) bool {
	return !h.failsEverywhere(v) && slices.ContainsFunc(h.machines, v.fits)
}

// seatsWhere returns the slots that have had a matching process.
func (h *shaped) seatsWhere(matches func(*process) bool) map[seat]bool {
	seats := map[seat]bool{}
	for _, p := range h.processes {
		if matches(p) {
			seats[p.seat()] = true
		}
	}
	return seats
}

func (p *process) servesWell() bool { return p.serves() && !p.doomed }

// isAtRest reports whether exactly the wanted tasks serve, all of the current version and past their monitor time.
func (h *shaped) isAtRest(tx store.ReadTx) bool {
	svc := stackService(tx, web)
	v := releaseOf(svc.Spec)
	wanted, _ := h.demand(svc, v, h.machines)
	passed := h.seatsWhere(func(p *process) bool { return p.serves() && v.isRunBy(p) && p.passedBy(time.Now()) })

	isOver := !isUpdating(svc) && updateState(svc) != swarm.UpdateStatePaused
	return isOver && len(passed) == wanted && len(h.serving(web)) == wanted
}

// judgeStart checks a process that starts now.
func (h *shaped) judgeStart(started *process) {
	for _, p := range h.processes {
		if p == started || !p.running || !started.running {
			continue
		}

		isSecondSingleton := h.variant == singleton && p.machine != started.machine && !p.unwanted && !started.unwanted && h.allAreSteady()
		if h.variant == withVolume || isSecondSingleton {
			h.violate(neverTwo, "%v starts beside %v", started, p)
		}
	}
}

// judgeEntry runs after each entry of the log.
func (h *shaped) judgeEntry(tx store.ReadTx) {
	svc := stackService(tx, web)
	if svc == nil {
		return
	}

	h.judgeWrite(tx, svc)

	for _, p := range h.newlyStopped(tx) {
		if !p.doomed && !h.isJob() && !h.isStoppedOnRequest(tx, p) {
			h.counts["stops judged"]++
			h.judgeStop(tx, p)
		}
	}

	// This state is all that Docker's clients know of an update.
	if state := updateState(svc); state != h.seenState {
		h.seenState = state
		h.note("the update is %q: %s", state, svc.UpdateStatus.GetMessage())
		if state == swarm.UpdateStateCompleted {
			h.judgeCompletion(tx, releaseOf(svc.Spec))
		}
	}
}

func tasksIn(tx store.ReadTx, at seat) []*store.Task {
	tasks := slices.Clone(tx.TasksBySlot(stackService(tx, web).Id, at.slot, at.node))
	return slices.DeleteFunc(tasks, func(t *store.Task) bool { return t.Desired >= api.TaskRemove })
}

// isStoppedOnRequest reports whether a person has taken the slot of a process away.
func (h *shaped) isStoppedOnRequest(tx store.ReadTx, p *process) bool {
	svc := stackService(tx, web)
	if h.isGlobal() {
		return !h.wantsTaskOn(releaseOf(svc.Spec), p.machine)
	}
	return isScaledAway(tx, p)
}

// judgeStop checks the order to stop a process that served well.
func (h *shaped) judgeStop(tx store.ReadTx, stopped *process) {
	svc := stackService(tx, web)
	v := releaseOf(svc.Spec)
	at := stopped.seat()

	isReplaced := h.seatsWhere(func(p *process) bool { return believedRunning(tx, p) })[at]
	isReplacedWell := h.seatsWhere(func(p *process) bool { return believedRunning(tx, p) && !p.doomed })[at]
	isPrepared := h.seatsWhere(func(p *process) bool { return !p.unwanted && p.readyAt.IsZero() })[at]
	fits := v.fits(stopped.machine) || !h.isGlobal() && slices.ContainsFunc(h.machines, v.fits)
	isRollback := updateState(svc) == swarm.UpdateStateRollbackStarted

	switch {
	case isReplacedWell:
	case !h.isSteady(stopped.machine) && (isReplaced || isPrepared):
	case !isReplaced && !fits:
		h.violate(keepsServing, "%v is stopped, but its replacement fits nowhere", stopped)
	case !isReplaced && h.startsFirst():
		h.violate(keepsServing, "%v is stopped, but its replacement is not ready", stopped)
	case v.bind == missingPath && !h.hasHostPort() && h.variant != onePerNode: // Those cannot be prepared beside the old task.
		h.violate(mountsFirst, "%v is stopped for a task whose mount is missing", stopped)
	case isRollback:
	case h.startsFirst() && h.failsEverywhere(v):
		h.violate(keepsCapacity, "%v is stopped for a version that has never passed its monitor time", stopped)
	default:
		h.judgeTurn(tx, stopped, v)
	}
}

// judgeTurn checks that an update has not given up a sound replica while it had a broken one to try its version on.
func (h *shaped) judgeTurn(tx store.ReadTx, stopped *process, v release) {
	svc := stackService(tx, web)
	newest := map[seat]*process{}
	for _, p := range h.processes {
		if p.crashed && time.Since(p.endedAt) > time.Second || !p.readyAt.IsZero() && !p.doomed {
			newest[p.seat()] = p
		}
	}

	serving := h.seatsWhere((*process).servesWell)
	for at, p := range newest {
		tasks := tasksIn(tx, at)
		takesItsNode := func(other *process) bool {
			return h.isOnePerNode() && other.machine == p.machine && other.running && !other.doomed
		}
		hasNode := h.isSteady(p.machine) && v.fits(p.machine) && !slices.ContainsFunc(h.processes, takesItsNode)
		if at == stopped.seat() || !p.doomed || serving[at] || len(tasks) == 0 || !hasNode {
			continue
		}

		isBegun := slices.ContainsFunc(tasks, func(t *store.Task) bool { return releaseOf(svc.Revs[t.Revision]).program == v.program })
		switch {
		case v.isRunBy(p) && h.failsEverywhere(v):
			h.violate(retryIsFree, "%v is stopped for the version with which %v has failed", stopped, p)
		case !isBegun:
			h.violate(brokenFirst, "%v is stopped before the slot of %v has got the new version", stopped, p)
		}
	}
}

// judge looks at the verdict of the last change, and at the spread.
func (h *shaped) judge() {
	h.locked(h.noteDisturbances)
	if a := h.awaited; a != nil {
		verdict, at := h.verdictOf(a)
		h.inspect(func(tx store.ReadTx) { h.judgeVerdict(tx, a, verdict, at) })
	}
	h.judgeOvertaken()
	h.judgeScaling()

	if h.variant != replicated {
		return
	}
	h.inspect(func(tx store.ReadTx) {
		v := releaseOf(stackService(tx, web).Spec)
		if slices.ContainsFunc(h.machines, func(m *machine) bool { return !v.fits(m) || h.isAvoided(m) }) {
			h.lastFault = time.Now() // There is no free choice of nodes.
		} else if h.isAtRest(tx) {
			h.judgeSpread(tx, web)
		}
	})
}

// isAvoided reports whether so many tasks have crashed on a node that placement prefers the others.
func (h *shaped) isAvoided(m *machine) bool {
	const tooMany = 5

	crashed := 0
	for _, p := range h.processes {
		if p.machine == m && p.crashed {
			crashed++
		}
	}
	return crashed >= tooMany
}

func (h *shaped) judgeVerdict(tx store.ReadTx, a *attempt, verdict project.Verdict, at time.Time) {
	svc := stackService(tx, web)
	a.mayFail = a.mayFail || h.hasCauseToFail(svc, a)
	if !verdict.State.Done() {
		return
	}

	h.awaited = nil
	h.note("the change to %v: %s %s", a.release, verdict.State, encode(verdict.Cause))
	h.counts[string(verdict.State)]++
	if verdict.State == project.Succeeded && a.leavesJob {
		return // Nothing depends on the job, so the deploy does not wait for it.
	}
	if verdict.State == project.Succeeded {
		h.judgeCompletion(tx, a.release)
		h.judgeSuccess(tx, a.release, at)
		return
	}

	if !a.mayFail {
		h.violate(ownFaults, "%v is %s: %s", a.release, verdict.State, encode(verdict.Cause))
	}
	goesBack := a.deployID != "" || verdict.State == project.RolledBack
	if got := releaseOf(svc.Spec); goesBack && a.fromRest && !h.isJob() && got != a.before {
		h.violate(lastGood, "%v is %s, and the service has %v instead of %v", a.release, verdict.State, got, a.before)
	}
}

// hasCauseToFail reports whether a version is bad, lacks room, or has lost a process by a crash of which the change may have heard.
func (h *shaped) hasCauseToFail(svc *store.Service, a *attempt) bool {
	wanted, placeable := h.demand(svc, a.release, h.machines)
	hasCrashed := func(p *process) bool {
		isNews := p.endedAt.After(a.began.Add(-newsTime)) || h.disturbedAt[p.machine].After(p.endedAt.Add(-newsTime))
		return p.release.program == a.program && p.crashed && (isNews || h.brokenImages[p.seat()] == p.image)
	}
	return !h.canWork(a.release) || placeable < wanted || slices.ContainsFunc(h.processes, hasCrashed)
}

// isWantedAnywhere is false for a global service that is parked, or whose nodes are all drained.
func (h *shaped) isWantedAnywhere(tx store.ReadTx, v release) bool {
	return !h.isGlobal() || slices.ContainsFunc(h.machines, func(m *machine) bool {
		node := tx.Node(m.id)
		isActive := node.GetAvailability() == "active" && time.Since(h.drainSeen[m]) > newsTime
		return isActive && time.Since(time.Unix(0, node.Meta.GetCreated())) > newsTime && h.wantsTaskOn(v, m)
	})
}

// judgeCompletion checks that a version has run at all, and has left no slot to another one.
func (h *shaped) judgeCompletion(tx store.ReadTx, v release) {
	reached := h.seatsWhere(func(p *process) bool { return v.isRunBy(p) && !p.readyAt.IsZero() })
	if len(reached) == 0 && h.isWantedAnywhere(tx, v) {
		h.violate(runsEverywhere, "%v is called complete, and has run nowhere", v)
	}

	for _, p := range h.serving(web) {
		if !reached[p.seat()] && h.isSteady(p.machine) && !h.isStoppedOnRequest(tx, p) {
			h.violate(runsEverywhere, "%v is called complete, and has not replaced %v", v, p)
		}
	}
}

func (h *shaped) judgeSuccess(tx store.ReadTx, v release, at time.Time) {
	isProof := func(p *process) bool { return v.isRunBy(p) && (p.completed || p.passedBy(at)) }
	if !slices.ContainsFunc(h.processes, isProof) && h.isWantedAnywhere(tx, v) {
		h.violate(hasEvidence, "%v succeeded, and none of its tasks had completed or outlived the monitor time", v)
	}

	running := h.seatsWhere(func(p *process) bool {
		return v.isRunBy(p) && !p.readyAt.IsZero() && (p.running || p.completed || at.Sub(p.endedAt) < time.Second)
	})
	for _, m := range h.machines {
		if h.isGlobal() && h.isSteady(m) && v.fits(m) && !running[seat{node: m.id}] {
			h.violate(runsEverywhere, "%v succeeded, and does not run on %s", v, m.host)
		}
	}
	if _, placeable := h.demand(stackService(tx, web), v, h.machines); h.allAreSteady() && len(running) < placeable {
		h.violate(runsEverywhere, "%v succeeded, and runs in %d slots of %d", v, len(running), placeable)
	}
}

// lackAtEnd says what is still missing after all faults have ended, and which rule asks for it. It returns "" if nothing is.
func (h *shaped) lackAtEnd(tx store.ReadTx) (rule, lack string) {
	svc := stackService(tx, web)
	v := releaseOf(svc.Spec)
	wanted, placeable := h.demand(svc, v, h.machines)
	running := h.seatsWhere(func(p *process) bool { return v.isRunBy(p) && (p.servesWell() || p.completed) })

	switch {
	case placeable == 0 && wanted > 0:
		return lastGoodStandsIn, h.lackBesideMisfit(svc, v)
	case placeable < wanted, updateState(svc) == swarm.UpdateStateRollbackPaused:
		return "", "" // It waits for a person.
	case !h.failsEverywhere(v) && len(running) < wanted:
		return comesBack, fmt.Sprintf("%v runs in %d slots of %d", v, len(running), wanted)
	case isUpdating(svc):
		return comesBack, fmt.Sprintf("the update to %v does not end", v)
	case h.awaited != nil && h.awaited.deployID == "" && h.isJob() && h.failsEverywhere(v):
		return "", "" // "service update" waits for a job while restarts remain, and this one has no limit.
	case h.awaited != nil:
		return comesBack, fmt.Sprintf("the change to %v gets no verdict", h.awaited.release)
	case len(h.overtaken) > 0:
		return comesBack, fmt.Sprintf("the earlier change to %v gets no verdict", h.overtaken[0].release)
	}
	return "", ""
}

func (h *shaped) lackBesideMisfit(svc *store.Service, misfit release) string {
	previous := releaseOf(svc.Previous)
	if h.isJob() || svc.Previous == nil || !h.canWork(previous) {
		return ""
	}

	// The previous version is then the one that was rolled back from. A rollback completes without a task if all nodes are drained.
	if state := updateState(svc); state == swarm.UpdateStateRollbackStarted || state == swarm.UpdateStateRollbackCompleted {
		return ""
	}

	first := slices.IndexFunc(h.processes, previous.isRunBy)
	if first < 0 && h.isGlobal() {
		return "" // The service was parked, so no version has served that could go on.
	}

	// The old version must not get data that a later one may have changed.
	isLater := func(p *process) bool { return !previous.isRunBy(p) }
	if h.variant == withVolume && slices.ContainsFunc(h.processes[max(first, 0):], isLater) {
		return ""
	}

	h.counts["ended beside a misfit"] = 1
	machines := slices.DeleteFunc(slices.Clone(h.machines), func(m *machine) bool { return h.isGlobal() && !h.wantsTaskOn(misfit, m) })
	_, placeable := h.demand(svc, previous, machines)
	if serving := len(h.seatsWhere((*process).servesWell)); serving < placeable {
		return fmt.Sprintf("%v fits nowhere, and %d slots of %d serve", misfit, serving, placeable)
	}
	return ""
}
