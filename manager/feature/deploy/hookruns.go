package deploy

import (
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/store"
)

// HooksRunSince returns the hooks of a stack that a deploy has run which had not ended at some time, in the order in which they run.
// A deploy that has failed counts too, since a rollback undoes no hook.
func HooksRunSince(tx store.ReadTx, stack string, since time.Time) (hooks []string) {
	for _, rec := range history(tx, stack) {
		runsHooks := rec.Source == project.FromProject || rec.Source == project.FromDocker
		hadEnded := !rec.Ended.IsZero() && rec.Ended.Before(since)
		if !runsHooks || hadEnded {
			continue
		}
		for _, st := range rec.Steps {
			svc := tx.ServiceByName(st.Name)
			isHook := svc != nil && hookOf(svc.Spec) != ""
			hasRun := st.Action != "" && !st.Written.IsZero()
			if isHook && hasRun && !slices.Contains(hooks, st.Name) {
				hooks = append(hooks, st.Name)
			}
		}
	}
	return hooks
}
