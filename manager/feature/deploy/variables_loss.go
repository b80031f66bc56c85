package deploy

import (
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// This file keeps "skein env" and the web UI from losing a credential by accident.

// checkEmptied refuses an empty value for a deployed credential. That is what "env set KEY=$UNSET" sends, or a form that was left blank.
func (c *variableChange) checkEmptied(tx store.ReadTx) error {
	emptied := slices.DeleteFunc(ledger.SortedKeys(c.Set), func(name string) bool { return c.Set[name] != "" })
	if c.Previews || len(emptied) == 0 {
		return nil
	}

	source := withoutUnset(appvars.SourceAt(tx, c.stack, appvars.AfterAllRevisions), appvars.InForce(tx, c.stack))
	isCredential := deployedCredentials(tx, c.stack, source)
	emptied = slices.DeleteFunc(emptied, func(name string) bool { return !isCredential[name] })
	if len(emptied) == 0 {
		return nil
	}
	return errkind.Invalid(`%.1000s: an empty value would replace a deployed credential, so nothing was changed. `+
		`Give it a value, or remove it on purpose with "skein env unset --stack %s %.1000s"`,
		strings.Join(emptied, ", "), shellquote.Word(c.stack), strings.Join(emptied, " "))
}

// deployedCredentials returns the names under which a stack has one, or had one when it was removed. source is that in force.
func deployedCredentials(tx store.ReadTx, stack string, source project.Source) map[string]bool {
	own := appvars.Stacks.Get(tx, stack).Value.Own.Values()
	memory := appvars.MemoryOf(source, stack, api.Author{})
	names := map[string]bool{}
	for name, value := range own {
		names[name] = variables.IsCredential(name, value) && memory.Protects(variables.OfVariable(name), value)
	}

	deployed := holdersOfValues(tx, stack)
	if len(deployed.Services) == 0 {
		return names
	}

	source = appvars.WithChanges(source, appvars.Set{})
	maps.Copy(source.Values, own)
	inherited := appvars.Inherited(tx, stack).Values()
	for name := range variables.CredentialsOf(source, deployed.SpecsByName(), memory).Values {
		// A preview may blank what it inherits. The value stays with the stack that it copies, and the preview cannot unset it.
		_, isOwn := own[name.Name]
		_, isInherited := inherited[name.Name]
		if isOwn || !isInherited {
			names[name.Name] = true
		}
	}
	return names
}

// describeLoss fills in IsCredential and IfUnset.
func describeLoss(tx store.ReadTx, stack string, source project.Source, list []project.Variable) {
	if len(list) == 0 {
		return
	}

	effects := map[string][]string{}
	for _, use := range source.Uses {
		if use.Kind == project.UseEnvFile {
			effects[use.Key] = append(effects[use.Key], variables.Place(use)+" would be removed")
		}
		for _, reference := range variables.References(use.Text...) {
			effects[reference.Name] = ledger.WithName(effects[reference.Name], variables.Place(use)+" "+withoutValue(use, reference))
		}
	}

	isCredential := deployedCredentials(tx, stack, source)
	inherited := appvars.Inherited(tx, stack).Values()
	for i, v := range list {
		list[i].IsCredential = isCredential[v.Name]
		if _, hasSubstitute := inherited[v.Name]; !hasSubstitute {
			list[i].IfUnset = effects[v.Name]
		}
	}
}

// withoutValue says what becomes of a reference whose variable is unset.
func withoutValue(use project.Use, reference variables.Reference) string {
	switch {
	case strings.Contains(reference.Operator, "-") && !variables.IsDefault(use, reference.Name, ""):
		return "would get the file's default"
	case strings.Contains(reference.Operator, "?"), use.Kind == project.UseSecret:
		return "requires a value"
	case use.Bare:
		return "would be removed"
	}
	return "would get an empty value"
}
