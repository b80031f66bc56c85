// Package variables says where a variable that was set for a stack goes. The command line applies these rules to the files that it has read,
// and managers apply them to what runs, so a deploy after "skein env set" finds nothing left to change.
package variables

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
)

// App is a stack whose specs and contents Apply changes in place. The maps have full names as keys.
type App struct {
	// Source describes the files. Its Values are those that the app has had so far.
	Source           project.Source
	Services         map[string]*swarm.ServiceSpec
	Secrets, Configs map[string]*swarm.SecretSpec
	// Scopes is what other versions of the files have made of the variables.
	Scopes map[string]project.Scope
	// Recipients has, by variable, the services that were named to get it, without the stack's prefix.
	Recipients map[string][]string
	// Holders is the result of FindHolders for the deployed app, if Services are about to replace that.
	Holders map[string][]string
}

// Effect is what one variable does at one place.
type Effect struct {
	Variable string
	project.Use
	Changed bool
	// Err says why the place was left as it is.
	Err error
}

// ErrNeedsFiles is the error of an Effect on a place for which NeedsFiles holds.
var ErrNeedsFiles = errors.New("only a deploy can change it")

// Place names a use for people.
func Place(use project.Use) string {
	switch {
	case NeedsFiles(use):
		return use.Key
	case InEnvironment(use):
		return use.Key + " of " + use.Object
	case use.Kind == project.UseSecret || use.Kind == project.UseConfig:
		return fmt.Sprint(use.Kind, " ", use.Object)
	}
	return fmt.Sprintf("the %s of %s", use.Kind, use.Object)
}

// Apply gives the app the named variables. set has all that are set; a name that it lacks is removed.
func (a App) Apply(set map[string]string, names []string) (effects []Effect) {
	values := map[string]string{}
	maps.Copy(values, a.Source.Values)
	for _, name := range names {
		delete(values, name)
		if value, isSet := set[name]; isSet {
			values[name] = value
		}
	}
	referenced := a.referenced()
	for _, use := range a.Source.Uses {
		_, keyIsSet := set[use.Key]
		overridden := use.Kind == project.UseEnv && keyIsSet && !referenced[use.Key] && !a.keepsOwnValue(use)
		feeding := slices.DeleteFunc(NamesIn(use), func(name string) bool { return !slices.Contains(names, name) })
		if overridden || len(feeding) == 0 || !a.has(use) {
			continue
		}
		changed, err := a.rewrite(use, values, feeding)
		for _, name := range feeding {
			effects = append(effects, Effect{name, use, changed, err})
		}
	}
	return append(effects, a.ApplyByName(values, names)...)
}

// NamesIn returns the variables of a use, sorted, each once.
func NamesIn(use project.Use) (names []string) {
	for _, r := range References(use.Text...) {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (a App) referenced() map[string]bool {
	referenced := map[string]bool{}
	for _, use := range a.Source.Uses {
		for _, name := range NamesIn(use) {
			referenced[name] = true
		}
	}
	return referenced
}

// ScopesOf returns the scopes of the variables that are set: the narrower of the earlier one and that which the files give.
// The keys of an env_file give none, so that "skein env import" can take its place.
func (a App) ScopesOf(set map[string]string) map[string]project.Scope {
	all := map[string]project.Scope{}
	for _, use := range a.Source.Uses {
		if use.Kind == project.UseEnv {
			all[use.Key] = project.ScopeKeys
		}
	}
	maps.Copy(all, a.Scopes)
	for name := range a.referenced() {
		all[name] = project.ScopeReferences
	}
	maps.DeleteFunc(all, func(name string, _ project.Scope) bool {
		_, isSet := set[name]
		return !isSet
	})
	return all
}

// keepsOwnValue reports whether a key of the files is outside the scope of the variable that has its name.
func (a App) keepsOwnValue(use project.Use) bool {
	if a.Scopes[use.Key] != project.ScopeReferences {
		return false
	}
	// In a revision from before the first reference, the key may hold an earlier value of the variable. No rollback may bring that back.
	asWritten, _ := patternOf(use).match(Read(a.Services[use.Object], use), nil, anyPart)
	return asWritten != nil
}

// has reports whether the object of a use is deployed. A profile may have left it out.
func (a App) has(use project.Use) bool {
	if use.Kind == project.UseSecret || use.Kind == project.UseConfig {
		return a.dataOf(use) != nil
	}
	return a.Services[use.Object] != nil || use.Object == "" && NeedsFiles(use)
}

func (a App) dataOf(use project.Use) *swarm.SecretSpec {
	switch use.Kind {
	case project.UseSecret:
		return a.Secrets[use.Object]
	case project.UseConfig:
		return a.Configs[use.Object]
	}
	return nil
}

// rewrite replaces the named variables in one text of the files.
func (a App) rewrite(use project.Use, values map[string]string, names []string) (changed bool, _ error) {
	if NeedsFiles(use) {
		return false, ErrNeedsFiles
	}
	data, spec := a.dataOf(use), a.Services[use.Object]
	have := Read(spec, use)
	if data != nil {
		have = []string{string(data.Data)}
	}
	want, err := patternOf(use).words(values)
	asDeployed, _ := patternOf(use).words(a.Source.Values) // An error means that it was not deployed like that.
	if err == nil && !slices.Equal(have, asDeployed) {
		want, err = Rewrite(use, have, values, names)
	}
	_, hasValue := values[use.Key]
	switch {
	case err != nil:
		return false, err
	case data != nil && strings.Join(want, "") == "":
		return false, errors.New("it cannot be empty")
	case data != nil:
		data.Data = []byte(want[0])
	case use.Bare && !hasValue:
		want = nil
		Write(spec, use, nil)
	default:
		Write(spec, use, want)
	}
	return !slices.Equal(have, want), nil
}

// ApplyByName puts variables into environments under their own names, where the files do not spell out what becomes of them.
// It is the part of Apply that no loader does.
func (a App) ApplyByName(values map[string]string, names []string) (effects []Effect) {
	referenced, ownCode := a.referenced(), a.ownCode()
	declared := map[[2]string]project.Use{}
	known := maps.Clone(referenced)
	for _, use := range a.Source.Uses {
		if InEnvironment(use) {
			declared[[2]string{use.Object, use.Key}] = use
			known[use.Key] = true
		}
	}
	if len(a.Source.Files) == 0 {
		a.markDeployedKeys(known)
	}
	for _, service := range slices.Sorted(maps.Keys(a.Services)) {
		spec := a.Services[service]
		for _, name := range names {
			use := declared[[2]string{service, name}]
			inFile := use.Kind == project.UseEnv
			use.Kind, use.Object, use.Key = cmp.Or(use.Kind, project.UseEnv), service, name
			have := Read(spec, use)
			takesNewKey := slices.Contains(a.Source.ReadsDotEnv, service) || ownCode[service] && !known[name] && a.Scopes[name] == ""
			takesNewKey = takesNewKey || slices.Contains(a.Holders[name], service)
			if named := a.Recipients[name]; len(named) > 0 {
				takesNewKey = slices.Contains(named, ServiceKey(spec))
			}
			leftToFile := inFile && (referenced[name] || a.keepsOwnValue(use))
			if leftToFile || !inFile && have == nil && use.File == "" && !takesNewKey {
				continue
			}
			var want []string
			var err error
			if value, isSet := values[name]; isSet {
				want = []string{value}
			} else if inFile {
				want, err = patternOf(use).words(values)
			}
			if err == nil {
				Write(spec, use, want)
			}
			effects = append(effects, Effect{name, use, err == nil && !slices.Equal(have, want), err})
		}
	}
	return effects
}

func (a App) markDeployedKeys(keys map[string]bool) {
	for _, spec := range a.Services {
		for _, entry := range spec.TaskTemplate.ContainerSpec.Env {
			key, _, _ := strings.Cut(entry, "=")
			keys[key] = true
		}
	}
}

// ownCode returns the services that get a variable which the files do not know. Its databases and caches should neither restart for it
// nor learn it, so it goes by image: those that the project builds, or else those behind its routes, or else the only one.
func (a App) ownCode() map[string]bool {
	built, routed, all := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for name, spec := range a.Services {
		all[imageName(spec)] = true
		if slices.Contains(a.Source.Built, name) {
			built[imageName(spec)] = true
		}
		if len(route.LenientOf(spec.Labels)) > 0 {
			routed[imageName(spec)] = true
		}
	}
	images := built
	if len(images) == 0 {
		images = routed
	}
	services := map[string]bool{}
	for name, spec := range a.Services {
		services[name] = images[imageName(spec)] || len(all) == 1
	}
	return services
}

// imageName is the same before and after a client has pinned the image.
func imageName(spec *swarm.ServiceSpec) string {
	name, _, _ := strings.Cut(spec.TaskTemplate.ContainerSpec.Image, "@")
	return strings.TrimSuffix(name, ":latest")
}
