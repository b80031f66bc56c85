package appvars

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
	"skein/manager/store"
)

const (
	// Sources are named by the ids of the deploys that sent files, or rolled back to some. They never change.
	Sources store.Collection[project.Source] = "deploy-sources"
	// Remembered has, by stack, the confidential values that it has had, the oldest first. Old tasks and earlier specs still hold them.
	Remembered store.Collection[[]string] = "stack-exposed-values"

	// valuesOfSources reads Sources without their files.
	valuesOfSources    = store.Collection[sourceValues](Sources)
	maxRememberedBytes = 512 << 10
)

type sourceValues struct {
	Values, Shadowed map[string]string
	Uses             []project.Use
}

// Confidential returns the values to hide in messages and logs of a stack: those that it has or had from outside its Compose files.
func Confidential(tx store.ReadTx, stack string) *redact.Values {
	return confidentialWith(tx, stack, keptSources(tx, stack))
}

// ConfidentialInSpecs is Confidential for the fields of specs, where short values and plain words are hidden too.
// next has the files that are about to be deployed, and may be nil. changing has the variables that are about to be set.
func ConfidentialInSpecs(tx store.ReadTx, stack string, next *project.Source, changing map[string]string) *redact.Values {
	sources := keptSources(tx, stack)
	values := confidentialWith(tx, stack, sources)
	if stack == "" {
		return values
	}
	if next != nil {
		sources = append(sources, sourceValues{Values: next.Values, Uses: next.Uses})
	}

	// A variable that is set reaches an environment by its name, whatever the files say. Earlier specs have one that was unset since.
	isSet := map[string]bool{}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(changing)), maps.Keys(InForce(tx, stack).Variables)) {
		isSet[name] = true
		values.AddWholeVariable("", name)
	}

	isKnown := map[string]bool{} // Most deploys repeat the uses of the one before.
	for _, source := range sources {
		for _, use := range source.Uses {
			if template, isHidden := variables.TemplateOf(use, source.Values, func(name string) bool { return isSet[name] }); isHidden {
				values.AddTemplate(template)
			}
			if id := fmt.Sprint(use.Kind, use.Key, use.Text); len(use.Text) > 0 && !isKnown[id] {
				isKnown[id] = true
				addPlaces(values, use)
			}
		}
	}
	return values
}

// addPlaces tells which keys of an environment a use feeds, and which variables it makes credentials. It tries a plain word in their
// place, since no source has the values that "skein env" has set and replaced.
func addPlaces(values *redact.Values, use project.Use) {
	names := variables.NamesIn(use)
	probes := map[string]string{}
	for i, name := range names {
		probes[name] = "probe" + string(rune('a'+i%26))
	}

	for _, name := range names {
		if use.Kind == project.UseEnv {
			values.AddFeeder(use.Key, name)
		}
		if variables.IsCredentialAt(use, name, probes) {
			values.AddCredential(name)
		}
	}
}

func keptSources(tx store.ReadTx, stack string) (sources []sourceValues) {
	for _, id := range Sources.Names(tx, stack+".") {
		if owner, _ := project.ParseID(id); owner == stack {
			sources = append(sources, valuesOfSources.Get(tx, id).Value)
		}
	}
	return sources
}

func confidentialWith(tx store.ReadTx, stack string, sources []sourceValues) *redact.Values {
	values := &redact.Values{}
	if stack == "" {
		return values
	}

	ofEnvFiles := variables.EnvFileKeys{}
	for _, source := range sources {
		values.AddVariables(source.Values)
		values.AddVariables(source.Shadowed)
		ofEnvFiles.Add(source.Uses)
	}
	if len(ofEnvFiles) > 0 {
		for _, svc := range tx.Services() {
			for _, number := range slices.Sorted(maps.Keys(svc.Revs)) {
				values.AddVariables(ofEnvFiles.ValuesIn(svc.Revs[number]))
			}
		}
	}

	values.AddVariables(Stacks.Get(tx, stack).Value.Undo.Values())
	values.AddVariables(InForce(tx, stack).Values())
	values.AddEarlier(Remembered.Get(tx, stack).Value)
	values.Confidential = withoutRepeats(values.Confidential)
	return values
}

// AddPublic adds the names, images, hosts and paths of a stack's services.
func AddPublic(tx store.ReadTx, stack string, values *redact.Values) {
	if len(values.Confidential) == 0 {
		return
	}
	for _, svc := range tx.Services() {
		if svc.Spec.Labels[api.StackLabel] != stack {
			continue
		}
		for _, spec := range svc.Revs {
			values.AddPublic(spec)
		}
	}
}

// ConfidentialOf is Confidential for what the tasks of a service write. It knows the environment of each revision that
// has tasks. The service may be nil.
func ConfidentialOf(tx store.ReadTx, svc *store.Service) *redact.Values {
	values := &redact.Values{}
	if svc == nil {
		return values
	}
	stack := svc.Spec.Labels[api.StackLabel]
	// A document that does not decode must not keep the failure of a task from being reported.
	_ = store.Try(func() { values = Confidential(tx, stack) })
	AddPublic(tx, stack, values)
	for _, spec := range svc.Revs {
		if container := spec.TaskTemplate.ContainerSpec; container != nil {
			values.AddEnvironment(container.Env)
		}
	}
	return values
}

// Remember keeps values hidden after the variables and sources that have them are gone.
func Remember(tx store.WriteTx, stack string, values *redact.Values) {
	list := withoutRepeats(values.Confidential)
	size := 0
	for i, value := range slices.Backward(list) {
		encoded, _ := json.Marshal(value) // Every string can be encoded.
		size += len(encoded) + len(",")
		if size > maxRememberedBytes {
			list = list[i+1:]
			break
		}
	}
	if !slices.Equal(list, Remembered.Get(tx, stack).Value) {
		tx.Add(Remembered.Put(stack, list))
	}
}

// withoutRepeats keeps the last occurrence of each value, so that one which is still in use is forgotten last.
func withoutRepeats(values []string) (list []string) {
	seen := map[string]bool{}
	for _, value := range slices.Backward(values) {
		if !seen[value] {
			seen[value] = true
			list = append(list, value)
		}
	}
	slices.Reverse(list)
	return list
}
