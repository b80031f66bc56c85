package answers

import (
	"fmt"
	"net/http"
	"slices"

	"skein/manager/api"
	"skein/manager/store"
)

// This file is for a routed service whose tasks are all on nodes that are down when a change begins. It counts as down already, so
// errors of its new version fail the change and roll nothing back.

// unknownStatus stands in Record.Routes for a route that could not be asked. A refusal then does not count as new.
const unknownStatus = http.StatusBadRequest

// noteDownNodes is for a service without a serving task.
func (s *Site) noteDownNodes(tx store.ReadTx, rec *Record, svc *store.Service) {
	lost := lostWithNodes(tx, svc)
	if lost.Tasks == 0 {
		return
	}

	rec.Services[svc.Name] = Before{Old: lost.Revisions, Down: true, NodesDown: true}

	testable, _ := s.source.targets(tx, svc.Id)
	for _, r := range testable {
		rec.Routes[r.String()] = unknownStatus
	}
}

func lostWithNodes(tx store.ReadTx, svc *store.Service) (lost Version) {
	for _, t := range tx.TasksByService(svc.Id) {
		if t.State == api.TaskRunning && t.Desired < api.TaskRemove && isDown(tx.Node(t.NodeID)) {
			lost.add(t)
		}
	}
	return lost
}

// missingService names another service of the stack that is down, such as the database on the same dead machine. It is empty if there
// is none, or if the routed service had not lost its nodes.
func (r *review) missingService() string {
	if !r.before.NodesDown {
		return ""
	}

	isWanted := func(t *store.Task) bool { return t.Desired <= api.TaskRunning }
	for _, other := range r.tx.Services() {
		if other.Spec.Labels[api.StackLabel] != r.change.Stack || other.Id == r.svc.Id || other.Job() {
			continue
		}
		if VersionOf(r.tx, other.Id, anyTask).Tasks == 0 && slices.ContainsFunc(r.tx.TasksByService(other.Id), isWanted) {
			return other.Name
		}
	}
	return ""
}

func (r *review) lacksOtherService() bool { return r.missingService() != "" }

func (r *review) warnings() []string {
	missing := r.missingService()
	if missing == "" || !r.mayBeDown() {
		return nil
	}

	const text = `warning: %s. The cause may be that %s is down, so the new version of %s was not judged. See "skein why %[2]s"`
	return []string{fmt.Sprintf(text, r.describeOutage(), missing, r.svc.Name)}
}
