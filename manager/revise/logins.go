package revise

import (
	"iter"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/dblogin"
)

// keepAcceptedLogins gives earlier specs the logins that the stack's databases have accepted since. With the former password, the code
// that returns would be locked out.
func keepAcceptedLogins(r *revision) {
	var deployed iter.Seq[*swarm.ServiceSpec]
	if r.Deploys != nil {
		deployed = r.Deploys.Specs()
	}
	accepted := dblogin.AcceptedIn(r.tx, r.Stack, deployed)

	var services, databases []string
	for _, d := range r.drafts {
		spec, needed := accepted.KeepIn(d.Spec)
		if len(needed) == 0 {
			continue
		}

		r.normalizeVersions(spec)
		d.Spec = spec
		services = append(services, spec.Name)
		databases = append(databases, needed...)
	}
	if len(services) == 0 {
		return
	}

	slices.Sort(databases)
	r.say(project.Informs, "%.1000s: the rollback keeps the login that %.200s has accepted",
		strings.Join(services, ", "), strings.Join(slices.Compact(databases), " and "))
}
