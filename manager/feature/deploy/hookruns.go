package deploy

import (
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// HooksRunSince returns the hooks of a stack that a deploy has run which had not ended at some time, in the order in which they run.
//
// No rollback writes a hook, so a hook keeps the code of the last deploy that ran it. It is among the abandoned if that deploy has failed,
// or if a rollback has followed it: running it again could repeat the damage that a restore is to repair.
func HooksRunSince(tx store.ReadTx, stack string, since time.Time) (inForce, abandoned []string) {
	rolledBackLater := slices.ContainsFunc(ledger.UnstoredUpdates(tx, stack), func(e ledger.Entry) bool { return e.IsRollbackByHand() })
	seen := map[string]bool{}

	for _, rec := range ledger.History(tx, stack) {
		rolledBackLater = rolledBackLater || rec.IsRollbackByHand()
		runsHooks := rec.Source == project.FromProject || rec.Source == project.FromDocker
		hadEnded := !rec.Ended.IsZero() && rec.Ended.Before(since)
		if !runsHooks || hadEnded {
			continue
		}

		hasFailed := rec.State != project.Running && !rec.IsBaseline()
		for _, st := range rec.Steps {
			svc := tx.ServiceByName(st.Name)
			isHook := svc != nil && ledger.HookOf(svc.Spec) != ""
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
