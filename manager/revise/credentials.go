package revise

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/api/variables"
	"skein/manager/dblogin"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/versions"
	"skein/runtime/shellquote"
)

// This file has the part of keepLaterVariables for the credentials that deploys have brought.

// DeployedCredentials are those that a rollback by hand can keep.
type DeployedCredentials struct {
	variables.Credentials
	source project.Source
}

// CredentialsInForce returns those of the services that are about to be rolled back, by their names; nil if they have none.
func CredentialsInForce(tx store.ReadTx, stack string, specs map[string]*swarm.ServiceSpec) *DeployedCredentials {
	set := appvars.InForce(tx, stack)
	source := appvars.WithChanges(appvars.SourceAt(tx, stack, appvars.AfterAllRevisions), set)
	found := variables.CredentialsOf(source, specs, appvars.MemoryOf(source, stack, api.Author{}))

	// What a person has stored stays even if it is all that differs. What CI has rotated has come with a deploy.
	found.Delete(func(name string) bool {
		stored := set.Variables[name]
		return stored.Value != nil && !stored.ByCI
	})

	// A password that its database has accepted stays in any case, so nobody must be told how to get the earlier one.
	accepted := dblogin.AcceptedIn(tx, stack, nil)
	for name, value := range found.Values {
		if accepted.IsPassword(value) {
			found.Delete(func(other string) bool { return other == name.Name })
		}
	}

	isRotatedByCI := slices.ContainsFunc(slices.Collect(maps.Values(set.Variables)), func(v appvars.Variable) bool { return v.ByCI })
	if len(found.Values) == 0 && !isRotatedByCI {
		return nil
	}
	return &DeployedCredentials{Credentials: found, source: source}
}

// KeptCredentials says what a change has kept of Change.Credentials.
type KeptCredentials struct {
	// Names are those of which the earlier revision has another value, sorted.
	Names []string
	// Values has the variables that the earlier files refer to.
	Values map[string]string
	// Contents has the versions of the secrets and configs that those feed.
	Contents Settings
}

// Returning is the warning for a rollback that takes the credentials back, since it would change nothing otherwise.
func (k KeptCredentials) Returning() Warning {
	text := fmt.Sprintf("%.1000s: this rollback brings back the earlier value, since nothing else differs. If that has leaked or was revoked, deploy a new one",
		strings.Join(k.Names, ", "))
	return Warning{About: Credentials, Severity: project.Warns, Text: text}
}

// keepCredentials gives the app of an earlier revision the credentials in force.
func (r *revision) keepCredentials(app variables.App, since uint64) {
	kept := KeptCredentials{Values: r.Credentials.VariablesFor(app.Source), Contents: Settings{}}
	effects := append(app.ApplyCredentials(r.Credentials.Credentials), r.keepContents(app.Source, kept)...)
	maps.Copy(app.Source.Values, kept.Values)

	for _, e := range effects {
		switch {
		case !concerns(e, r.drafts), errors.Is(e.Err, variables.ErrNeedsFiles):
		case e.Err != nil:
			r.say(project.Warns, "%s returns as it was, with the earlier value of %s: %v", variables.Place(e.Use), e.Variable, e.Err)
		case e.Changed:
			kept.Names = append(kept.Names, e.Variable)
		}
	}
	slices.Sort(kept.Names)
	kept.Names = slices.Compact(kept.Names)

	for name, spec := range app.Services {
		app.Services[name] = SettingsOf(spec).WithContents(kept.Contents).ApplyTo(spec)
	}

	r.result.Kept = kept
	if len(kept.Names) > 0 {
		r.explainKeptCredentials(kept.Names, since)
	}
}

func (r *revision) explainKeptCredentials(names []string, since uint64) {
	wayBack := fmt.Sprintf(`set it with "skein env set --stack %s NAME=VALUE"`, shellquote.Word(r.Stack))
	if isOfStack := r.Stage == Choosing; isOfStack {
		wayBack = fmt.Sprintf(`run "skein rollback --to %d %s" after this one`, since, shellquote.Word(r.Stack))
	}

	text := fmt.Sprintf("%.1000s: a rollback keeps the deployed value of a credential. To get the earlier one too, %s", strings.Join(names, ", "), wayBack)
	r.result.Warnings = append(r.result.Warnings, Warning{About: Credentials, Severity: project.Informs, Text: text})
}

var errOtherContent = errors.New("more than credentials has changed in it")

// keepContents adds to kept.Contents the secrets and configs whose content in force is the earlier one with the kept values.
// A rollback writes no new content, so one that differs otherwise goes back whole.
func (r *revision) keepContents(earlier project.Source, kept KeptCredentials) (effects []variables.Effect) {
	for _, use := range earlier.Uses {
		if use.Kind != project.UseSecret && use.Kind != project.UseConfig {
			continue
		}
		feeding := slices.DeleteFunc(variables.NamesIn(use), func(name string) bool { return kept.Values[name] == "" })
		if len(feeding) == 0 {
			continue
		}

		id, returnsTo := r.returningVersion(use)
		if returnsTo == 0 {
			continue
		}
		inForce := r.versionInForce(id)
		if returnsTo == inForce {
			continue
		}

		var err error
		if r.differsOnlyInCredentials(use, earlier, kept.Values) {
			kept.Contents[id] = inForce
		} else {
			err = errOtherContent
		}
		for _, name := range feeding {
			// The versions of a secret differ, so its only variable does, even if the earlier source has missed a "skein env set".
			isOnlyCause := len(feeding) == 1 && err == nil
			if isOnlyCause || earlier.Values[name] != kept.Values[name] {
				effects = append(effects, variables.Effect{Variable: name, Use: use, Changed: err == nil, Err: err})
			}
		}
	}
	return effects
}

// returningVersion returns the version that the change would give the secret or config of a use; 0 if it gives it none.
func (r *revision) returningVersion(use project.Use) (id string, version uint64) {
	id = r.findContent(use)
	if version, isOfStack := r.Contents[id]; isOfStack {
		return id, version
	}
	for _, draft := range r.drafts {
		for _, ref := range rotation.References(draft.Spec) {
			if ref.ID == id {
				return id, ref.Version
			}
		}
	}
	return "", 0
}

// findContent returns the id of the secret or config of a use, also if its stack was removed; empty if it is gone.
func (r *revision) findContent(use project.Use) string {
	kind := store.KindSecret
	if use.Kind == project.UseConfig {
		kind = store.KindConfig
	}

	if d, err := r.tx.FindDependency(kind, use.Object); err == nil && d.Name == use.Object {
		return d.Id
	}
	aside, _ := versions.FindAside(r.tx, r.Stack, kind, use.Object)
	return aside.ID
}

// versionInForce goes by the service if only that is rolled back: an earlier rollback may have taken the current version from it.
func (r *revision) versionInForce(id string) uint64 {
	for _, d := range r.drafts {
		if d.have == nil {
			continue
		}
		if version := SettingsOf(d.have.Spec)[id]; version != 0 {
			return version
		}
	}
	return versions.Current(r.tx, id)
}

// differsOnlyInCredentials reports whether the files in force make the same of a secret or config as the earlier ones, given credentials.
func (r *revision) differsOnlyInCredentials(use project.Use, earlier project.Source, credentials map[string]string) bool {
	inForce := r.Credentials.source
	for _, name := range variables.NamesIn(use) {
		if credentials[name] == "" && earlier.Values[name] != inForce.Values[name] {
			return false
		}
	}
	return slices.ContainsFunc(inForce.Uses, func(now project.Use) bool {
		return now.Kind == use.Kind && now.Object == use.Object && slices.Equal(now.Text, use.Text)
	})
}
