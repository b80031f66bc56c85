package plan

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/api/variables"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/feature/previews/leaks"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/versions"
)

// This file finds the credentials that a stack would newly share with other stacks of its project.
//
// Each step costs more than the one before, and most deploys end at the first or the second:
//
//  1. Which values from outside the Compose files have changed?
//  2. Which new credentials for something outside the stack do they bring?
//  3. Which other stacks have those, and are of this project?
//  4. Did such a stack ever have what this one has under that name today?

// changedValue is a variable, a key of an env_file or a secret's file that differs from the deployed one.
type changedValue struct {
	variables.Named
	text, deployed string
	// credentials are those for something outside the stack that it newly gives to tasks. replaced are those of the deployed value.
	credentials, replaced []string
}

// noteSharedCredentials runs when the target revision is complete. It spares a client that does not say which values are committed.
func (p *planner) noteSharedCredentials(context.Context) error {
	if !p.isGated() || p.Source == nil || p.Source.Inputs.Project == "" || p.Client.Supply == nil {
		return nil
	}

	p.view(func(tx store.ReadTx) {
		former := p.former(tx)
		values := p.withNewCredentials(tx, former, p.changedValues(tx, former))
		if len(values) == 0 {
			return
		}

		owners := map[variables.Named][]string{}
		others := review.OtherStacks(tx, p.Stack)
		for _, other := range ledger.SortedKeys(others) {
			for _, name := range p.newlySharedWith(tx, other, others[other], values) {
				owners[name] = append(owners[name], other)
			}
		}

		for _, value := range values {
			if len(owners[value.Named]) > 0 {
				shared := review.SharedCredential{Named: value.Named, Owners: owners[value.Named], EnvFiles: p.envFilesOf(value.Named)}
				p.facts.SharedCredentials = append(p.facts.SharedCredentials, shared)
			}
		}
	})
	return nil
}

// changedValues leaves out committed values, which all stacks of a repository have. Nor does one count as the deployed value of its
// name: two stacks that have had the repository's placeholder have shared nothing.
func (p *planner) changedValues(tx store.ReadTx, former ledger.Revision) (changed []changedValue) {
	set := appvars.InForce(tx, p.Stack)
	deployed := p.outsideValuesOf(tx, former, ledger.SourceInForce(tx, p.Stack), set)
	wanted := p.outsideValuesOf(tx, p.target, *p.Source, p.withRotated(set, 0, time.Time{}))

	offers := map[variables.Named]variables.Offer{}
	for _, offer := range p.supplied.offers {
		offers[offer.Named] = offer
	}

	// An env_file that gets another name keeps its keys.
	deployedByKey := map[string]string{}
	for _, name := range sortedNames(deployed) {
		if p.supplied.memory.Protects(name, deployed[name]) {
			deployedByKey[name.Name] = deployed[name]
		}
	}

	for _, name := range sortedNames(wanted) {
		text := wanted[name]
		offer := offers[name]
		before, isDeployed := deployed[name]
		switch {
		case text == before, offer.IsCommitted && offer.Text == text, !p.supplied.memory.Protects(name, text):
			continue
		case name.Kind == project.KindSecretFile && !isDeployed && p.supplied.memory.IsLastOfAnySource(name, text):
			continue // "stack rm" has deleted the secret, and left only its digest.
		}

		if !isDeployed || !p.supplied.memory.Protects(name, before) {
			before = deployedByKey[name.Name]
		}
		changed = append(changed, changedValue{Named: name, text: text, deployed: strings.TrimSpace(before)})
	}
	return changed
}

// outsideValuesOf returns what a revision has from variables, env files, "skein env set" and the secrets' files of this deploy.
func (p *planner) outsideValuesOf(tx store.ReadTx, r ledger.Revision, source project.Source, set appvars.Set) map[variables.Named]string {
	specs := r.SpecsByName()
	values := map[variables.Named]string{}
	for name, value := range variables.ValuesOf(source, specs) {
		values[name] = value.Text
	}

	// A stored variable reaches services under its own name, even if the files do not mention it.
	stored := set.Values()
	for _, spec := range specs {
		for key, text := range variables.EnvironmentOf(spec) {
			if value, isStored := stored[key]; isStored && value == text {
				values[variables.OfVariable(key)] = text
			}
		}
	}

	for id, data := range r.Data {
		name := variables.OfSecret(data.Name)
		isFromFile := slices.ContainsFunc(p.supplied.offers, func(o variables.Offer) bool { return o.Named == name })
		if data.Kind != store.KindSecret || !isFromFile {
			continue
		}

		if content, isKept := contentOf(tx, id, data); isKept {
			values[name] = content
		}
	}
	return values
}

// contentOf returns what a secret or config had in a revision.
func contentOf(tx store.ReadTx, id string, data ledger.Data) (content string, isKept bool) {
	version := versions.ForNode(tx, rotation.Reference{ID: id, Version: data.Version}.Key())
	return string(version.GetData()), version != nil
}

func sortedNames(values map[variables.Named]string) []variables.Named {
	return slices.SortedFunc(maps.Keys(values), func(a, b variables.Named) int { return cmp.Compare(a.String(), b.String()) })
}

// withNewCredentials returns the values that bring any.
func (p *planner) withNewCredentials(tx store.ReadTx, former ledger.Revision, changed []changedValue) (values []changedValue) {
	if len(changed) == 0 {
		return nil
	}

	credentials := withoutUploads(p.givenAt(tx, p.Stack, p.target)).OutsideCredentials()
	if len(credentials) == 0 {
		return nil
	}

	had := p.givenAt(tx, p.Stack, former)
	credentials = slices.DeleteFunc(credentials, had.Holds)
	for _, value := range changed {
		for _, credential := range credentials {
			if p.brings(value, credential) {
				value.credentials = append(value.credentials, credential)
			}
		}
		if len(value.credentials) > 0 {
			values = append(values, value)
		}
	}
	if len(values) == 0 {
		return nil
	}

	// What two stacks share is the credential, and not the whole value: their URLs may have one login, and end in different databases.
	for _, credential := range withoutUploads(had).OutsideCredentials() {
		for i, value := range values {
			if leaks.TextHolds(value.deployed, credential) || leaks.TextHolds(credential, value.deployed) {
				values[i].replaced = append(values[i].replaced, credential)
			}
		}
	}
	return values
}

// brings reports whether a value has a credential in it, or completes one, as in https://hooks.slack.com/services/${HOOK}.
func (p *planner) brings(value changedValue, credential string) bool {
	if leaks.TextHolds(value.text, credential) {
		return true
	}
	if value.Kind != project.KindVariable || !leaks.TextHolds(credential, value.text) {
		return false
	}

	for _, use := range p.Source.Uses {
		if !slices.Contains(variables.NamesIn(use), value.Name) {
			continue
		}

		text, _ := variables.Render(strings.Join(use.Text, " "), p.Source.Values) // The client has rendered it without an error.
		if leaks.TextHolds(text, credential) {
			return true
		}
	}
	return false
}

// givenAt is givenTo with the contents that secrets and configs had in the revision, as far as those are kept.
func (p *planner) givenAt(tx store.ReadTx, stack string, r ledger.Revision) leaks.Stack {
	earlier := map[string]string{} // by leaks.File.Source
	for id, data := range r.Data {
		if data.Version != versions.Current(tx, id) {
			earlier[dataSource(stack, data.Kind, data.Name)], _ = contentOf(tx, id, data)
		}
	}

	given := givenTo(tx, p.Source.Inputs.Project, stack, r)
	for _, service := range given.Services {
		for i, file := range service.Files {
			if content, hasChanged := earlier[file.Source]; hasChanged {
				service.Files[i].Content = content
			}
		}
	}
	return given
}

// withoutUploads leaves out the project's files. Two stacks of one project always share them, and they are slow to read.
func withoutUploads(given leaks.Stack) leaks.Stack {
	isUpload := func(f leaks.File) bool { return strings.HasPrefix(f.Source, project.KindFile+":") }

	given.Services = slices.Clone(given.Services)
	for i, service := range given.Services {
		given.Services[i].Files = slices.DeleteFunc(slices.Clone(service.Files), isUpload)
	}
	return given
}

// newlySharedWith names the values whose credentials another stack of the project has, unless the two have shared that name before.
func (p *planner) newlySharedWith(tx store.ReadTx, other string, running ledger.Revision, values []changedValue) (names []variables.Named) {
	var credentials []string
	for _, value := range values {
		credentials = append(credentials, value.credentials...)
	}

	given := withoutUploads(p.givenAt(tx, other, running))
	shared := given.CredentialsAmong(credentials)
	if len(shared) == 0 || appvars.SourceAt(tx, other, appvars.AfterAllRevisions).Inputs.Project != p.Source.Inputs.Project {
		return nil
	}

	isShared := func(credential string) bool { return slices.Contains(shared, credential) }
	for _, value := range values {
		if slices.ContainsFunc(value.credentials, isShared) && !p.hasHad(tx, other, given, value.replaced) {
			names = append(names, value.Named)
		}
	}
	return names
}

// hasHad reports whether another stack has one of some credentials, or has it in its history. That is so when stacks that share a mail
// login rotate it one after the other.
func (p *planner) hasHad(tx store.ReadTx, other string, running leaks.Stack, credentials []string) bool {
	if len(credentials) == 0 {
		return false
	}
	if len(running.CredentialsAmong(credentials)) > 0 {
		return true
	}

	for _, n := range slices.Backward(ledger.Stacks.Get(tx, other).Value.Revisions) {
		past := ledger.Revisions.Get(tx, project.ID(other, n)).Value
		if len(withoutUploads(p.givenAt(tx, other, past)).CredentialsAmong(credentials)) > 0 {
			return true
		}
	}
	return false
}

// envFilesOf returns the env files of which one has supplied a value.
func (p *planner) envFilesOf(name variables.Named) []string {
	switch {
	case name.Kind == project.KindEnvFileKey:
		return []string{name.File}
	case name.Kind != project.KindVariable || p.Source.Origins[name.Name] != project.ValueFromFile:
		return nil
	case len(p.Source.Inputs.EnvFiles) > 0:
		return p.Source.Inputs.EnvFiles
	}
	return []string{".env"}
}
