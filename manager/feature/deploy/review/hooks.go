package review

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/feature/deploy/ledger"
)

// keptSwitchRisks finds a hook that would run with a switch from the shell of an earlier deploy, such as RESEED=1. Any other value
// that a deploy keeps is more likely a password or an address, on which a pipeline relies.
func (c *Change) keptSwitchRisks() (risks []project.Risk) {
	if c.Project.Source == nil || len(c.Project.Source.Kept) == 0 {
		return nil
	}

	app := ledger.EmptyApp(*c.Project.Source)
	for name, svc := range c.Target.Services {
		app.Services[name] = svc.Spec
	}
	switches := keptSwitches(app)

	for _, st := range c.Steps {
		spec := app.Services[st.Name]
		if ledger.HookOf(spec) == "" || st.Action == "" {
			continue
		}

		for _, name := range switches {
			feedsHook := func(use project.Use) bool {
				return variables.Feeds(use, spec) && slices.Contains(variables.NamesIn(use), name)
			}
			if !slices.ContainsFunc(c.Project.Source.Uses, feedsHook) || c.hasRunWithKept(st.Name, name) {
				continue
			}

			risks = append(risks, project.Risk{
				Name:  name,
				Cause: fmt.Sprintf("hook %s would run with %s switched on, which came from the shell of an earlier deploy", st.Name, name),
				Fix:   `Deploy with its usual value, or store it with "skein env set" if every deploy needs it`,
			})
		}
	}
	return risks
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
func (c *Change) hasRunWithKept(hook, variable string) bool {
	for _, rec := range ledger.History(c.Cluster, c.Stack) {
		source := ledger.Sources.Get(c.Cluster, rec.ID).Value
		if rec.Source != project.FromProject || rec.State == project.RolledBack || source.Deploy == "" {
			continue
		}
		if !slices.Contains(source.Kept, variable) {
			return false
		}
		if st := rec.Step(hook); st != nil && st.Action != "" {
			return true
		}
	}
	return false
}
