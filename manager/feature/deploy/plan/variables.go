package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/api/variables"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/versions"
	"skein/runtime/errkind"
)

// This file has what plans and deploys do about variables.

// Variables is the change that a request with project.IntentVariables rolls out.
type Variables struct {
	Set      map[string]string // the new values
	StackWas string            // digest of what ran when the change was worked out
	Version  uint64            // of the variables in force then
	// ApplyTo returns the stack's variables as a revision leaves them.
	ApplyTo func(before appvars.Set, revision uint64) appvars.Set
}

func errVariablesChanged(stack string) error {
	return errkind.Conflict("the variables of stack %s have changed since this deploy read them: nothing was changed; run it again", stack)
}

// planVariables makes sure that a request has the variables that are set, and has the plan say so.
func (p *planner) planVariables(context.Context) (err error) {
	p.view(func(tx store.ReadTx) {
		set := appvars.InForce(tx, p.Stack)
		p.variablesVersion = set.Version
		switch {
		case p.Intent == project.IntentVariables:
			p.rec.Source = project.FromEnv
			if p.Variables.Version != set.Version || p.Variables.StackWas != ledger.Digest(p.before) {
				err = ErrChanged(p.Stack)
			}
		case p.Intent == project.IntentRollback:
			p.warnOfLastChange(tx)
			p.tell(p.ReturnsTo.OfVariables)
			if p.ReturnsTo.VariablesVersion != set.Version {
				err = errVariablesChanged(p.Stack)
			}
		case p.Source != nil:
			err = p.checkSource(tx, set)
			if err == nil {
				set = p.withRotated(set, 0, time.Time{})
				p.imposeRecipients(tx, set)
				p.keepHeldVariables(tx, set)
			}
		case p.Intent.BringsFiles() && len(set.Variables) > 0:
			p.imposeVariables(tx, set)
			p.keepHeldVariables(tx, set)
		}
	})
	return err
}

// checkSource refuses a project whose client has read the record before its last change. Its images may be built with the earlier values.
func (p *planner) checkSource(tx store.ReadTx, set appvars.Set) error {
	if len(ledger.Encode(p.Source)) > project.MaxSource {
		return errkind.Invalid("the Compose files and variables of stack %s have more than %d bytes: split it", p.Stack, project.MaxSource)
	}
	deployed := appvars.SourceAt(tx, p.Stack, appvars.AfterAllRevisions)
	replacedSince := func(name string) bool {
		value, known := deployed.Values[name]
		return known && !deployed.Outdated && value != p.Source.Values[name]
	}
	if p.Source.Basis != set.Version || slices.ContainsFunc(p.Source.Kept, replacedSince) || p.hasMissedRotation(tx, deployed) {
		return errVariablesChanged(p.Stack)
	}
	p.readSupply(deployed)
	p.noteOverridden(p.Source.Overridden, p.Source.Reported)
	return nil
}

// noteOverridden makes the note routine only if the client has reported each ignored value before. Its text does not show a new value.
func (p *planner) noteOverridden(names, reported []string) {
	if len(names) == 0 {
		return
	}

	isNew := func(name string) bool { return !slices.Contains(reported, name) }
	p.plan.Notices = append(p.plan.Notices, project.PlanNotice{
		Severity: project.Informs,
		Text:     fmt.Sprintf(`%.1000s: the value from "skein env set" overrides the one that this deploy brings`, strings.Join(names, ", ")),
		Routine:  !slices.ContainsFunc(names, isNew),
	})
}

// imposeVariables applies the variables to a project that comes without its source, as far as the stored files tell where they go.
func (p *planner) imposeVariables(tx store.ReadTx, set appvars.Set) {
	p.Services, p.Secrets, p.Configs = ledger.Clone(p.Services), ledger.Clone(p.Secrets), ledger.Clone(p.Configs)
	app := ledger.EmptyApp(ledger.SourceInForce(tx, p.Stack))
	app.Scopes = appvars.ScopesOf(tx, p.Stack)
	app.Recipients = set.Recipients()
	for i, s := range p.Services {
		app.Services[s.Spec.Name] = &p.Services[i].Spec
	}
	for i, secret := range p.Secrets {
		app.Secrets[secret.Name] = &p.Secrets[i]
	}
	for i, config := range p.Configs {
		app.Configs[config.Name] = &p.Configs[i]
	}
	var overridden []string
	for _, e := range app.Apply(set.Values(), ledger.SortedKeys(set.Values())) {
		if e.Err != nil {
			p.warn(fmt.Sprintf("%s may lack the value that was set for %s: this client does not read the stack's variables, so use \"skein deploy\"", variables.Place(e.Use), e.Variable))
		} else if e.Changed {
			overridden = ledger.WithName(overridden, e.Variable)
		}
	}
	p.noteOverridden(overridden, nil)
}

// keepHeldVariables leaves services the variables that Skein has added to them. A client sees only the new files, and stops adding a
// variable as soon as those mention it anywhere.
func (p *planner) keepHeldVariables(tx store.ReadTx, set appvars.Set) {
	values := set.Values()
	if len(values) == 0 {
		return
	}

	// After a failed deploy or the rollback of one service, what runs may have keys from other files than those in force.
	deployed := ledger.AppOf(tx, ledger.LastDeployed(tx, p.Stack), ledger.SourceInForce(tx, p.Stack))
	deployed.Recipients = set.Recipients()
	holders := deployed.FindHolders(values)

	p.Services = ledger.Clone(p.Services)
	for i := range p.Services {
		spec := &p.Services[i].Spec
		if spec.TaskTemplate.ContainerSpec == nil {
			continue
		}
		for _, name := range ledger.SortedKeys(holders) {
			entry := project.Use{Kind: project.UseEnv, Key: name}
			if slices.Contains(holders[name], spec.Name) && variables.Read(spec, entry) == nil {
				variables.Write(spec, entry, []string{values[name]})
			}
		}
	}
}

// warnOfLastChange is for whoever expects a rollback to undo "skein env", and would get older code instead.
func (p *planner) warnOfLastChange(tx store.ReadTx) {
	past := ledger.History(tx, p.Stack)
	i := slices.IndexFunc(past, func(rec *ledger.Record) bool { return rec.State != project.RolledBack })
	if i < 0 || past[i].Source != project.FromEnv || past[i].Revision <= p.ReturnsTo.Revision {
		return
	}
	text := fmt.Sprintf(`the last deploy changed variables (%[1]s), and a rollback does not undo that: it returns to the code of revision %[2]d. `+
		`See the earlier values with "skein stack diff --show-credentials %[3]s %[4]d", and set them with "skein env set --stack %[3]s NAME=VALUE"`,
		past[i].Message, p.ReturnsTo.Revision, p.Stack, past[i].Revision)
	p.Event(project.Warns, "%s", text)
}

// pinChangedData gives services the new versions of the secrets and configs that a change of variables feeds, and of no others.
func (p *planner) pinChangedData(context.Context) error {
	if p.Intent != project.IntentVariables {
		return nil
	}
	p.view(func(tx store.ReadTx) {
		for i := range p.Services {
			spec := &p.Services[i].Spec
			for _, ref := range rotation.References(spec) {
				was, ours := p.before.Data[ref.ID]
				if now := versions.Current(tx, ref.ID); ours && now != was.Version {
					rotation.SetVersion(spec, ref.Kind, ref.Name, now)
				}
			}
		}
	})
	return nil
}

// keepWhatFilesSaid completes the revision of a change of variables with what only the stack's files knew.
func (p *planner) keepWhatFilesSaid(context.Context) error {
	if p.Intent != project.IntentVariables {
		return nil
	}
	p.view(func(tx store.ReadTx) {
		p.target.CompleteFrom(ledger.LastDeployed(tx, p.Stack))
		past := ledger.History(tx, p.Stack)
		for _, st := range p.rec.Steps {
			st.FailureAction, _ = ledger.FailureActionInFile(past, st.Name)
		}
	})
	return nil
}
