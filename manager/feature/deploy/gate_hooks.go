package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/store"
)

// checkKeptSwitches finds a hook that would run with a switch from the shell of an earlier deploy, such as RESEED=1. Any other value
// that a deploy keeps is more likely a password or an address, on which a pipeline relies.
func (p *planner) checkKeptSwitches(context.Context) error {
	if p.Source == nil || len(p.Source.Kept) == 0 {
		return nil
	}

	app := emptyApp(*p.Source)
	for name, svc := range p.target.Services {
		app.Services[name] = svc.Spec
	}
	switches := keptSwitches(app)

	for _, st := range p.rec.Steps {
		spec := app.Services[st.Name]
		if hookOf(spec) == "" || st.Action == "" {
			continue
		}

		for _, name := range switches {
			feedsHook := func(use project.Use) bool {
				return variables.Feeds(use, spec) && slices.Contains(variables.NamesIn(use), name)
			}
			if !slices.ContainsFunc(p.Source.Uses, feedsHook) || p.hasRunWithKept(st.Name, name) {
				continue
			}

			p.addRisk(project.Risk{
				Name:  name,
				Cause: fmt.Sprintf("hook %s would run with %s switched on, which came from the shell of an earlier deploy", st.Name, name),
				Fix:   `Deploy with its usual value, or store it with "skein env set" if every deploy needs it`,
			})
		}
	}
	return nil
}

// keptSwitches returns the variables that are 1 or true only because the deploy keeps what a shell once gave.
func keptSwitches(app variables.App) (names []string) {
	onlyForJobs := app.OnlyForJobs()
	for _, name := range app.Source.Kept {
		value := app.Source.Values[name]
		origin, isKnown := app.Source.Origins[name]

		isOn := value == "1" || strings.EqualFold(value, "true")
		isFromShell := isKnown && origin != project.ValueFromFile || !isKnown && onlyForJobs[name]
		if isOn && isFromShell {
			names = append(names, name)
		}
	}
	return names
}

// hasRunWithKept reports whether a hook has run with the kept value of a variable since somebody last gave one. Then it is no change.
func (p *planner) hasRunWithKept(hook, variable string) (hasRun bool) {
	p.view(func(tx store.ReadTx) {
		for _, rec := range history(tx, p.stack) {
			source := sources.Get(tx, rec.ID).Value
			if rec.Source != project.FromProject || rec.State == project.RolledBack || source.Deploy == "" {
				continue
			}
			if !slices.Contains(source.Kept, variable) {
				return
			}
			if st := rec.step(hook); st != nil && st.Action != "" {
				hasRun = true
				return
			}
		}
	})
	return hasRun
}
