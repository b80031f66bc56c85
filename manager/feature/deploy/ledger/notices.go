package ledger

import (
	"slices"

	"skein/manager/api/project"
)

// SaidBy is saidByLastDeploy for a history that begins with the newest deploy.
func SaidBy(past []*Record) []string {
	for _, rec := range past {
		keepsFiles := rec.State == project.RolledBack || rec.Source == project.FromEnv || rec.Source == project.FromUpdate
		if keepsFiles {
			continue
		}
		if rec.Source == project.FromProject && rec.State == project.Succeeded {
			return slices.Concat(rec.Warnings, rec.RoutineNotices)
		}
		break
	}
	return nil
}

// KeepNotices stores the notices of a deploy's plan. Every client prints Warnings, so the routine ones are kept apart.
func (r *Record) KeepNotices(notices []project.PlanNotice) {
	for _, n := range notices {
		if n.Routine {
			r.RoutineNotices = append(r.RoutineNotices, n.Text)
		} else {
			r.Warnings = append(r.Warnings, n.Text)
		}
	}
}
