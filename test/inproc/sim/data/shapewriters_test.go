// This file plays and judges what the people of a shape's history do to each other's changes.

package data

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

const (
	overwriteShows = "an update that is overwritten says so"
	editsSurvive   = "a deploy's rollback undoes nobody else's edit"
	staysRejected  = "a rollback skips what somebody has rolled back from"
)

// noteLabel is the label that the change "label" sets.
const noteLabel = "note"

// writers is what the people of a history have done, as far as a later write must respect it.
type writers struct {
	overtaken []*attempt         // commands "service update" that still wait, although a later change has begun
	edited    map[string]string  // by field, what "service update" has set since the last deploy began
	rejected  map[string]bool    // images that somebody has rolled back from, and nobody has asked for since
	seen      *swarm.ServiceSpec // after the last entry of the log
}

// fieldsOf returns the values that the changes of a script can set, and that need new tasks.
func fieldsOf(v release) map[string]string {
	return map[string]string{
		"image":       v.image,
		"bind":        v.bind,
		"reservation": fmt.Sprint(v.memory),
		"target port": fmt.Sprint(v.targetPort),
		"host mode":   fmt.Sprint(v.isHostMode),
		"platform":    fmt.Sprint(v.isForARM),
		"constraints": strings.Join([]string{v.host, v.exceptHost, v.kind}, " "),
	}
}

// editableFieldsOf adds the label to those of fieldsOf.
func editableFieldsOf(spec *swarm.ServiceSpec) map[string]string {
	fields := fieldsOf(releaseOf(spec))
	fields[noteLabel] = spec.Labels[noteLabel]
	return fields
}

// standsIn reports whether a version has all values that the attempt has changed.
func (a *attempt) standsIn(v release) bool {
	before, current := fieldsOf(a.before), fieldsOf(v)
	for field, written := range fieldsOf(a.release) {
		if written != before[field] && written != current[field] {
			return false
		}
	}
	return true
}

// await makes a change the newest. It is nil if the verdict of that change is not judged.
func (h *shaped) await(next *attempt) {
	h.locked(func() {
		if last := h.awaited; last != nil && last.deployID == "" && !h.isJob() {
			h.overtaken = append(h.overtaken, last)
		}
		h.awaited = next
	})
}

// noteEdit records what a "service update" has changed.
func (h *shaped) noteEdit(before, after *swarm.ServiceSpec) {
	h.locked(func() {
		former := editableFieldsOf(before)
		for field, value := range editableFieldsOf(after) {
			if value != former[field] {
				h.edited[field] = value
			}
		}
	})
}

// noteDeploy is called when a deploy has begun. The edits before it are part of what it deploys.
func (h *shaped) noteDeploy() {
	h.locked(func() { clear(h.edited) })
}

func (h *shaped) currentRelease() (v release) {
	h.inspect(func(tx store.ReadTx) { v = releaseOf(stackService(tx, web).Spec) })
	return v
}

// setVariable is "skein env set".
func (h *shaped) setVariable() error {
	h.serial++
	value := fmt.Sprint("key", h.serial)
	next := h.beginAttempt()
	next.release = next.before
	next.variable = apiKey + "=" + value

	change := project.VariableChange{Set: map[string]string{apiKey: value}}
	change.Supersede = true
	change.Timeout = h.timeoutFor(next.release)

	var outcome project.VariableOutcome
	if err := h.call("POST /skein/stacks/{id}/variables", "shop", change, &outcome); err != nil || outcome.Deploy == nil {
		return err
	}

	next.deployID = outcome.Deploy.ID
	h.noteDeploy()
	h.await(next)
	return nil
}

// undoLastWrite is Docker's "service rollback".
func (h *shaped) undoLastWrite() error {
	before := h.currentRelease()
	err := h.updateService(web, func(_ *swarm.ServiceSpec, request *api.UpdateRequest) { request.Rollback = "previous" })
	if err != nil {
		return err
	}

	h.await(nil)
	h.noteRollback(before, h.currentRelease())
	return nil
}

// rollBackStack is "skein rollback STACK".
func (h *shaped) rollBackStack() error {
	next := h.beginAttempt()
	request := project.Rollback{Options: project.Options{Supersede: true}}
	if h.defect == revivesRejected {
		request.To = 2
	}

	var started project.Deploy
	if err := h.call("POST /skein/stacks/{id}/rollback", "shop", request, &started); err != nil {
		return err
	}
	h.noteDeploy()
	h.await(nil)

	time.Sleep(2*h.slowestCommit + inTransit) // The deploy writes the service.
	next.deployID = started.ID
	next.release = h.currentRelease()
	h.await(next)

	if next.image != next.before.image && h.rejected[next.image] {
		h.locked(func() { h.violate(staysRejected, "the stack returns from %v to %v", next.before, next.release) })
	}
	h.noteRollback(next.before, next.release)
	return nil
}

func (h *shaped) noteRollback(from, to release) {
	h.rejected[from.image] = true
	delete(h.rejected, to.image)
}

// judgeWrite runs after each entry of the log.
func (h *shaped) judgeWrite(tx store.ReadTx, svc *store.Service) {
	before := h.seen
	h.seen = svc.Spec

	if updateState(svc) == swarm.UpdateStateCompleted {
		for _, a := range append(slices.Clone(h.overtaken), h.awaited) {
			if a != nil && a.standsIn(releaseOf(svc.Spec)) {
				a.wasOut = true
			}
		}
	}

	if before == svc.Spec || len(h.edited) == 0 || !isRollbackOfDeploy(tx, svc) {
		return
	}

	former, current := editableFieldsOf(before), editableFieldsOf(svc.Spec)
	for field, value := range h.edited {
		if former[field] == value && current[field] != value {
			h.violate(editsSurvive, "somebody has set the %s to %q, and now it is %q", field, value, current[field])
		}
	}
}

// isRollbackOfDeploy reports whether a failed deploy has written the current revision.
func isRollbackOfDeploy(tx store.ReadTx, svc *store.Service) bool {
	var cause revisionnote.Cause
	tx.Revisions(svc.Id, func(newest *api.Revision) bool {
		cause = revisionnote.CauseOf(newest)
		return false
	})
	return cause.Kind == revisionnote.Rollback && cause.DeployID != ""
}

// judgeOvertaken looks at the verdicts of the commands that a later change has overtaken.
func (h *shaped) judgeOvertaken() {
	for _, a := range slices.Clone(h.overtaken) {
		verdict := h.serviceVerdict(a.query)
		if !verdict.State.Done() {
			continue
		}
		if h.defect == hidesOverwrites {
			verdict = project.ServiceVerdict{Verdict: project.Verdict{State: project.Succeeded}}
		}

		h.inspect(func(tx store.ReadTx) {
			h.overtaken = slices.DeleteFunc(h.overtaken, func(other *attempt) bool { return other == a })
			h.note("the earlier change to %v: %s", a.release, encode(verdict))
			h.judgeOverwrite(a, verdict, releaseOf(stackService(tx, web).Spec))
		})
	}
}

func (h *shaped) judgeOverwrite(a *attempt, verdict project.ServiceVerdict, current release) {
	isConverged := verdict.State == project.Succeeded && verdict.OvertakenBy == 0
	hasChangedSomething := !a.standsIn(a.before)

	switch {
	case isConverged && !a.standsIn(current) && !a.wasOut:
		h.violate(overwriteShows, "the update to %v has converged, and the service has %v", a.release, current)
	case verdict.OvertakenBy != 0 && a.standsIn(current):
		h.violate(overwriteShows, "the update to %v is called overtaken, and its values stand", a.release)
	case verdict.State == project.RolledBack && hasChangedSomething && a.standsIn(current):
		h.violate(overwriteShows, "the update to %v is called rolled back, and its values stand", a.release)
	}
}

const (
	hidesOverwrites defect = "a command reports success for whatever has followed it"
	undoesLabels    defect = "a deploy's rollback writes the labels that it has found"
	revivesRejected defect = "a rollback goes to the second revision"
)

// corrupt plants undoesLabels in what the leader proposes.
func (d defect) corrupt(txns []*api.Txn) {
	if d != undoesLabels {
		return
	}

	for _, txn := range txns {
		for _, change := range txn.Changes {
			record := change.GetPutService()
			if !strings.HasPrefix(record.GetNote(), revisionnote.DeployRollbackPrefix) {
				continue
			}

			var spec swarm.ServiceSpec
			if err := json.Unmarshal(record.SpecJson, &spec); err != nil {
				panic(err)
			}
			delete(spec.Labels, noteLabel)
			record.SpecJson = encode(spec)
		}
	}
}
