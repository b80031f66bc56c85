package deploy

import (
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/versions"
)

// stateSaved is that of a rotation in a history. Each service takes the new content by itself, so the stack has no verdict on it.
const stateSaved project.State = "saved"

// withOtherChanges merges the changes that are no revisions into a history, which has the newest first. They are the changes of
// variables that needed no deploy, and the rotations of secrets and configs.
func withOtherChanges(tx store.ReadTx, stack string, list []project.Deploy) []project.Deploy {
	changes := rotationsOf(tx, stack)
	for _, entry := range appvars.Stacks.Get(tx, stack).Value.Log {
		changes = append(changes, entry.Deploy)
	}
	for _, change := range changes {
		i := slices.IndexFunc(list, func(d project.Deploy) bool { return !d.Started.After(change.Started) })
		if i < 0 {
			i = len(list)
		}
		list = slices.Insert(list, i, change)
	}
	return list
}

func rotationsOf(tx store.ReadTx, stack string) (changes []project.Deploy) {
	if stack == "" {
		return nil // The services that are in no stack would match.
	}
	for _, id := range ledger.SortedKeys(ledger.Capture(tx, stack).Data) {
		for _, r := range versions.Rotations(tx, id) {
			changes = append(changes, project.Deploy{
				Stack:   stack,
				Verdict: project.Verdict{State: stateSaved},
				Source:  r.Kind + " update",
				Author:  r.Author,
				Message: fmt.Sprintf("version %d of %s %s", r.Version, r.Kind, r.Name),
				Started: r.Time,
				Ended:   r.Time,
			})
		}
	}
	return changes
}
