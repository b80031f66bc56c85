package plan

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/composekey"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// Version is a revision of a stack, with the deploys up to it, the newest first.
type Version struct {
	Revision ledger.Revision
	History  []*ledger.Record
}

// SummarizeFailureActions makes the summaries of Summarize show failure_action as the files have it.
func SummarizeFailureActions(changes []project.Change, from, to Version) {
	key := composekey.Of("UpdateConfig.FailureAction")

	for i, c := range changes {
		if c.Kind != ledger.KindService || c.Action != project.Update {
			continue
		}

		summary := slices.DeleteFunc(slices.Clone(c.Summary), func(fact string) bool { return strings.HasPrefix(fact, key) })
		if before, after := from.failureAction(c.Name), to.failureAction(c.Name); before != after {
			summary = append(summary, fromTo(key, before, after))
		}

		// A service that is updated needs a reason.
		if len(summary) > 0 {
			changes[i].Summary = summary
		}
	}
}

// failureAction is "" if nobody has named one. A spec says "pause" as soon as it has any update_config, as Docker's would, yet a failed
// update is rolled back unless the file says so too.
func (v Version) failureAction(service string) string {
	spec := v.Revision.Services[service].Spec
	if spec == nil || spec.UpdateConfig == nil {
		return ""
	}

	action := spec.UpdateConfig.FailureAction
	inFile, hasFile := ledger.FailureActionInFile(v.History, service)
	if action == swarm.UpdateFailureActionPause && hasFile && inFile != string(action) {
		return ""
	}
	return string(action)
}
