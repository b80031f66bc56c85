// Package canarystate is how far a canary or blue/green update is: one document for each service, in which the orchestrator and the
// feature canary meet. The orchestrator creates it, runs the tasks that it asks for, and carries out its end.
package canarystate

import (
	"encoding/json"
	"fmt"
	"time"

	"skein/manager/api"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/reason"
)

// States are the updates in progress, by service id.
const States store.Collection[State] = "canaries"

// Phase of a canary.
type Phase string

// Only a canary that is Running changes its share.
const (
	Running  Phase = "running"
	Aborted  Phase = "aborted"  // the service is to be rolled back
	Promoted Phase = "promoted" // the old tasks beside new ones are to be ended
	Rolling  Phase = "rolling"  // a rolling update replaces the others
	Replaced Phase = "replaced" // the service has another spec, and one version's tasks were ended
)

// State is how far an update is.
type State struct {
	Phase    Phase
	Started  time.Time
	Old, New []uint64        // the revisions of each version, ascending: scaling makes one, too
	OldSpec  json.RawMessage // what an abort returns to
	Replicas uint64          // in the new spec, at the start
	Target   int             // percent of the requests that new tasks are started for
	Percent  int             // that they get
	Approved bool            `json:",omitempty"` // by a person: blue/green may switch, and old tasks need not await the monitor time
	Waiting  string          `json:",omitempty"` // for what, other than time
	Cause    string          `json:",omitempty"` // of the abort; it follows "due to"
	Reason   reason.Reason   `json:",omitzero"`  // of the abort, if a task has failed
}

// SideBySide reports whether both versions have tasks, and proxies divide the requests.
func (s State) SideBySide() bool {
	return s.Phase == Running || s.Phase == Aborted || s.Phase == Promoted
}

// Tasks returns how many of the new version are needed: none gets more requests than an old one did.
func (s State) Tasks(replicas int) int { return (replicas*s.Target + 99) / 100 }

// Abort takes all requests from the new version.
func (s *State) Abort(cause string) { s.Phase, s.Percent, s.Cause = Aborted, 0, cause }

// Message describes the state for people.
func (s State) Message(set *rollout.Settings) string {
	text := fmt.Sprintf("%s: the new version gets %d%% of the requests", set.Name(), s.Percent)
	switch {
	case s.Phase != Running:
		return set.Name() + " " + string(s.Phase)
	case s.Waiting != "":
		return text + "; waiting for " + s.Waiting
	case s.Percent < s.Target:
		return fmt.Sprintf("%s; starting its tasks for %d%%", text, s.Target)
	}
	return text
}

// Put returns the changes that store a state, and what proxies need of it, unless the document has changed since it was read.
func Put(doc store.Document[State]) []*api.Change {
	split := routestate.Splits.Delete(doc.Name)
	if s := doc.Value; s.SideBySide() {
		split = routestate.Splits.Put(doc.Name, route.Split{Revisions: s.New, Percent: s.Percent})
	}
	return []*api.Change{States.Expect(doc.Name, doc.Version), States.Put(doc.Name, doc.Value), split}
}

// Delete returns the changes that remove both.
func Delete(serviceID string) []*api.Change {
	return []*api.Change{States.Delete(serviceID), routestate.Splits.Delete(serviceID)}
}
