package revise

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/api/variables"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/versions"
)

// keepLaterVariables gives earlier specs what was set and unset after them, and Change.Credentials. The earlier value may have leaked,
// or no longer open the database.
func keepLaterVariables(r *revision) { r.decideVariables(r.keepsVariable) }

// warnOfEarlierVariables names the variables whose replaced values come back.
func warnOfEarlierVariables(r *revision) {
	r.decideVariables(func(appvars.Variable) bool { return false })
}

func (r *revision) keepsVariable(v appvars.Variable) bool {
	if slices.ContainsFunc(r.drafts, func(d *draft) bool { return d.VariablesFailed || d.UndoesVariables }) {
		return false
	}
	if !r.Automatic {
		return true
	}
	// Nobody's rights are checked for an automatic rollback, and the earlier spec may have grants that a deployer's value must not reach.
	return !v.Confined && !appvars.MayHaveFailed(r.tx, r.Stack, v)
}

// undoesDeployedCredentials reports whether the change is a rollback by hand that keeps none. It then undoes a rotation by CI too,
// although that has replaced a stored value.
func (r *revision) undoesDeployedCredentials() bool {
	return r.Intent == BackToGood && !r.Automatic && r.Credentials == nil
}

func (r *revision) decideVariables(keeps func(appvars.Variable) bool) {
	outdated := slices.DeleteFunc(slices.Clone(r.drafts), func(d *draft) bool { return d.StackRevision == nil })
	if len(outdated) == 0 {
		return
	}
	since := *outdated[0].StackRevision // Services return to one revision together.
	set := appvars.InForce(r.tx, r.Stack)
	var kept, returning []string
	for _, name := range slices.Sorted(maps.Keys(set.Variables)) {
		switch v := set.Variables[name]; {
		case v.Revision <= since:
		case v.ByCI && r.undoesDeployedCredentials():
		case keeps(v):
			kept = append(kept, name)
		default:
			returning = append(returning, name)
		}
	}
	if len(kept) > 0 || r.Credentials != nil {
		app := r.appAt(since, set)
		values := set.Values()
		if r.Credentials != nil {
			r.keepCredentials(app, since)
			// A service may have returned from a key that CI has stored, and a deploy may have given one that was unset a new value.
			maps.Copy(values, r.result.Kept.Values)
		}
		effects := app.Apply(values, kept)
		for _, d := range outdated {
			// No change of variables has written a job, so it is alike in the revisions before and after one.
			if spec := app.Services[d.Spec.Name]; spec != nil && !RunsWhenWritten(spec) {
				d.Spec = spec
			}
		}
		r.explainKept(effects)
	}
	if len(returning) > 0 {
		if names := changedVariables(r.appAt(since, set).Apply(set.Values(), returning), outdated); names != "" {
			r.explainReturning(names, outdated[0])
		}
	}
}

func (r *revision) explainReturning(names string, d *draft) {
	if d.UndoesVariables {
		r.say(project.Warns, `service %s has no earlier version, so this rollback undoes its change of %.1000s. The stack still stores that change, `+
			`and the next deploy applies it again: store the value that you want with "skein env set --stack %s NAME=VALUE"`, d.Spec.Name, names, r.Stack)
		return
	}
	r.say(project.Warns, `%.1000s: this rollback brings back what "skein env" has replaced; if that has leaked, set a new value`, names)
}

func (r *revision) explainKept(effects []variables.Effect) {
	effects = slices.DeleteFunc(effects, isOnContent) // Contents are kept as versions, by keepRotations.
	for _, e := range effects {
		if e.Err != nil && !errors.Is(e.Err, variables.ErrNeedsFiles) && concerns(e, r.drafts) {
			r.say(project.Warns, "%s returns as it was, without the later change of %s: %v", variables.Place(e.Use), e.Variable, e.Err)
		}
	}
	if names := changedVariables(effects, r.drafts); names != "" {
		r.say(project.Informs, `%.1000s: a rollback does not undo "skein env"; set the earlier value if you want it back: `+
			`"skein env set --stack %s NAME=VALUE" does that without a rollback`, names, r.Stack)
	}
}

func changedVariables(effects []variables.Effect, drafts []*draft) string {
	var names []string
	for _, e := range effects {
		if e.Changed && concerns(e, drafts) {
			names = append(names, e.Variable)
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// concerns reports whether an effect is on one of the drafts, or on a secret or config that appAt has taken from them.
func concerns(e variables.Effect, drafts []*draft) bool {
	return isOnContent(e) || hasDraft(drafts, e.Object)
}

func isOnContent(e variables.Effect) bool {
	return e.Kind == project.UseSecret || e.Kind == project.UseConfig
}

// appAt returns a copy of the stack as the change would leave it, with the files and the values of an earlier revision.
func (r *revision) appAt(revision uint64, set appvars.Set) variables.App {
	source := appvars.SourceAt(r.tx, r.Stack, revision)
	if source.Deploy == "" { // Today's files are the best guide to a revision that is older than the record.
		source = appvars.SourceAt(r.tx, r.Stack, appvars.AfterAllRevisions)
	}
	earlier := appvars.Set{Variables: maps.Clone(set.Variables)}
	maps.DeleteFunc(earlier.Variables, func(_ string, v appvars.Variable) bool { return v.Revision > revision })
	app := variables.App{
		Source:     appvars.WithChanges(source, earlier),
		Scopes:     appvars.ScopesOf(r.tx, r.Stack),
		Recipients: set.Recipients(),
		Holders:    r.holders(set),
		Services:   map[string]*swarm.ServiceSpec{},
		Secrets:    map[string]*swarm.SecretSpec{},
		Configs:    map[string]*swarm.SecretSpec{},
	}
	include := func(spec *swarm.ServiceSpec) {
		if spec.TaskTemplate.ContainerSpec != nil {
			app.Services[spec.Name] = decode(encode(spec))
		}
	}
	// Where a variable goes that the files do not know depends on all services.
	for _, other := range r.others() {
		include(other.Spec)
	}
	for _, d := range r.drafts {
		include(d.Spec)
		for _, ref := range rotation.References(d.Spec) {
			content := versions.ForNode(r.tx, ref.Key())
			switch {
			case content == nil, ref.Version == 0, ref.Version == versions.Current(r.tx, ref.ID):
				// Only an earlier version can hold a replaced value.
			case content.Kind == store.KindSecret:
				app.Secrets[content.Name] = &swarm.SecretSpec{Data: content.Data}
			default:
				app.Configs[content.Name] = &swarm.SecretSpec{Data: content.Data}
			}
		}
	}
	return app
}

// holders returns, by variable, the running services that Skein has added it to.
func (r *revision) holders(set appvars.Set) map[string][]string {
	running := variables.App{
		Source:     appvars.SourceAt(r.tx, r.Stack, appvars.AfterAllRevisions),
		Recipients: set.Recipients(),
		Services:   map[string]*swarm.ServiceSpec{},
	}
	for _, svc := range r.tx.Services() { // InForce may be empty while a version is being chosen.
		if svc.Spec.Labels[api.StackLabel] == r.Stack && !oneoff.Is(svc.Spec) && svc.Spec.TaskTemplate.ContainerSpec != nil {
			running.Services[svc.Name] = svc.Spec
		}
	}
	return running.FindHolders(set.Values())
}
