package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// askAboutKeptValues warns before a hook runs with a value that somebody may have meant for one deploy, such as RESEED=1.
// A terminal asks. --strict goes on, because the value is more often a password that the pipeline relies on.
func (p *planner) askAboutKeptValues(context.Context) error {
	if p.Source == nil || len(p.Source.Kept) == 0 {
		return nil
	}
	app := emptyApp(*p.Source)
	for name, svc := range p.target.Services {
		app.Services[name] = svc.Spec
	}
	onlyForJobs := app.OnlyForJobs()
	isDoubtful := func(name string) bool {
		if !slices.Contains(p.Source.Kept, name) || p.Source.Values[name] == "" {
			return false
		}
		if origin, isKnown := p.Source.Origins[name]; isKnown {
			return origin != project.ValueFromFile
		}
		return onlyForJobs[name]
	}
	for _, st := range p.rec.Steps {
		spec := app.Services[st.Name]
		if hookOf(spec) == "" || st.Action == "" {
			continue
		}
		var doubtful []string
		for _, use := range p.Source.Uses {
			for _, name := range variables.NamesIn(use) {
				if variables.Feeds(use, spec) && isDoubtful(name) {
					doubtful = withName(doubtful, name)
				}
			}
		}
		if len(doubtful) > 0 {
			text := fmt.Sprintf(`hook %s runs with the value of %.500s from an earlier deploy, which may have been meant only for that one: `+
				`store it with "skein env set" if every deploy needs it. If it was a one-off switch, deploy with its usual value`,
				st.Name, strings.Join(doubtful, ", "))
			p.plan.Notices = append(p.plan.Notices, project.PlanNotice{Severity: project.Warns, Text: text, Asks: true, AboutData: true})
		}
	}
	return nil
}
