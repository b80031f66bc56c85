// This file plays "skein service scale" in the histories of shapes, and judges how it ends.

package data

import (
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/store"
)

const scalingEnds = "scaling does not wait for a paused version"

// scaleUp is a scale command that has added replicas, and waits for them.
type scaleUp struct {
	query    url.Values
	began    time.Time
	revision uint64        // that it has written
	former   map[seat]bool // the slots before it
}

// scale sends what Docker's client would. Skein's differs only in that it sends nothing for the same number during a pause, and a step
// that does nothing needs no history.
func (h *shaped) scale(s step) error {
	next := &scaleUp{began: time.Now(), former: map[seat]bool{}}
	var before *store.Service
	h.inspect(func(tx store.ReadTx) {
		before = stackService(tx, web)
		for _, t := range tx.TasksByService(before.Id) {
			next.former[seat{slot: t.Slot}] = true
		}
	})

	if err := h.rollouts.perform(s); err != nil {
		return err
	}

	// With fewer or more slots than replicas, an earlier command is still being carried out, and nobody can say which slots are whose.
	formerCount := int(*before.Spec.Mode.Replicated.Replicas)
	if asked, _ := strconv.Atoi(s.value); asked > formerCount && len(next.former) == formerCount {
		next.query = verdictQuery(before)
		next.query.Set("change", string(project.ServiceScale))
		next.revision = before.Revision + 1
		h.scaling = next
	}
	return nil
}

// judgeScaling follows the command until it ends, or somebody else writes the service.
func (h *shaped) judgeScaling() {
	command := h.scaling
	if command == nil {
		return
	}

	verdict := h.serviceVerdict(command.query)
	h.inspect(func(tx store.ReadTx) {
		svc := stackService(tx, web)
		if svc.Revision != command.revision {
			h.scaling = nil
			return
		}

		v := releaseOf(svc.Spec)
		switch verdict.State {
		case project.Failed:
			h.counts["scaling failed"]++
			if h.canWork(v) && !slices.ContainsFunc(h.processes, func(p *process) bool { return p.crashed }) {
				h.violate(ownFaults, "scaling %v has failed: %s", v, encode(verdict.Cause))
			}
		case project.Running:
			if p := h.crashInPause(svc, command); p != nil {
				h.violate(scalingEnds, "%v has crashed, the update is paused, and the command still waits", p)
			}
		}

		if verdict.State.Done() {
			h.scaling = nil
		}
	})
}

// crashInPause returns an added process that has crashed on a paused version that fails everywhere, if the leader must know of it.
func (h *shaped) crashInPause(svc *store.Service, command *scaleUp) *process {
	v := releaseOf(svc.Spec)
	isPaused := updateState(svc) == swarm.UpdateStatePaused || updateState(svc) == swarm.UpdateStateRollbackPaused
	if !isPaused || !h.failsEverywhere(v) || !h.allAreSteady() {
		return nil
	}

	for _, p := range h.processes {
		isAdded := !command.former[p.seat()] && p.endedAt.After(command.began)
		if isAdded && v.isRunBy(p) && p.crashed && time.Since(p.endedAt) > newsTime {
			return p
		}
	}
	return nil
}
