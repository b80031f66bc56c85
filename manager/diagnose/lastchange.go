package diagnose

import (
	"cmp"
	"net/url"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/placeholder"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/store/revisionnote"
	"skein/runtime/shellquote"
)

// This file says whether the last change of a service may have broken it, and how to undo that change. "skein status" asks it too.

// lastChange tells of an update within the last day, if the caller may see it.
func (s *service) lastChange() []Finding {
	var revisions []endpoint.Revision
	if s.get("/skein/services/"+s.ID+"/revisions?limit=1", &revisions) != nil || len(revisions) == 0 {
		return nil
	}
	r := revisions[0]

	changes := SuspectedChanges(r, s.now)
	if len(changes) == 0 {
		return nil
	}

	fix := Fix{}.WithNote("To see the values: skein service history %s. %s", shellquote.Word(s.Spec.Name), howToRollBack(&s.Spec))
	var deploys []project.Deploy
	if stack := s.Spec.Labels[stackLabel]; stack != "" && s.get("/skein/deploys?stack="+url.QueryEscape(stack), &deploys) == nil {
		if change := variableChangeAt(deploys, r.CreatedAt); change != nil {
			fix = fixVariables(*change)
		}
	}

	when := strings.ToLower(printable.Time(r.CreatedAt))
	return []Finding{advice("last-change", fix, "the last update of this service (%s) changed %s", when, strings.Join(checkup.Few(changes), ", "))}
}

// SuspectedChanges names the settings by which the newest revision of a service may have broken it. There are none after a day.
func SuspectedChanges(newest endpoint.Revision, now time.Time) []string {
	if now.Sub(newest.CreatedAt) > 24*time.Hour {
		return nil
	}

	// A rollback has returned to what worked before. Another one would go back to an older version than that.
	if revisionnote.CauseOf(&api.Revision{Note: newest.Note}).Kind == revisionnote.Rollback {
		return nil
	}

	for _, c := range newest.Changes {
		if c.Path == "Labels."+placeholder.Label {
			return nil // This revision has created the service: a placeholder is no earlier version.
		}
	}
	return suspectChanges(newest.Changes)
}

// HowToUndo says in whole sentences what to do if the last change of a service is at fault. The deploy is the one that has made that
// change, or zero.
func HowToUndo(spec *swarm.ServiceSpec, madeBy project.Deploy) string {
	if madeBy.Source == project.FromEnv {
		return fixVariables(madeBy).Note
	}
	return howToRollBack(spec)
}

func howToRollBack(spec *swarm.ServiceSpec) string {
	// A rollback would leave the hook as it is, and downgrade the services that work.
	if spec.Labels[project.LabelHook] != "" {
		return "A rollback does not change a hook: correct it, and deploy again."
	}
	return "If it worked before: skein rollback " + shellquote.Word(cmp.Or(spec.Labels[stackLabel], spec.Name))
}
