package deploy

import (
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/store"
)

// HooksRunSince returns the hooks of a stack that a deploy has run which had not ended at some time, in the order in which they run.
//
// No rollback writes a hook, so a hook keeps the code of the last deploy that ran it. It is among the abandoned if that deploy has failed,
// or if a rollback has followed it: running it again could repeat the damage that a restore is to repair.
func HooksRunSince(tx store.ReadTx, stack string, since time.Time) (inForce, abandoned []string) {
	rolledBackLater := slices.ContainsFunc(unstoredUpdates(tx, stack), func(e entry) bool { return e.isRollbackByHand() })
	seen := map[string]bool{}

	for _, rec := range history(tx, stack) {
		rolledBackLater = rolledBackLater || rec.isRollbackByHand()
		runsHooks := rec.Source == project.FromProject || rec.Source == project.FromDocker
		hadEnded := !rec.Ended.IsZero() && rec.Ended.Before(since)
		if !runsHooks || hadEnded {
			continue
		}

		hasFailed := rec.State != project.Running && !rec.isBaseline()
		for _, st := range rec.Steps {
			svc := tx.ServiceByName(st.Name)
			isHook := svc != nil && hookOf(svc.Spec) != ""
			hasRun := st.Action != "" && !st.Written.IsZero()
			if !isHook || !hasRun || seen[st.Name] {
				continue
			}

			seen[st.Name] = true
			if hasFailed || rolledBackLater {
				abandoned = append(abandoned, st.Name)
			} else {
				inForce = append(inForce, st.Name)
			}
		}
	}
	return inForce, abandoned
}

// isRollbackByHand reports whether a person has asked to roll back the stack or one of its services.
func (r *record) isRollbackByHand() bool {
	return r.Source == project.FromRollback || len(r.Abandons) > 0
}
