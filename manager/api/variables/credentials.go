package variables

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

// This file reads the credentials that services have, and gives them to another version of the app.

// Credentials are the deployed values that are certainly credentials, and that a Memory protects.
type Credentials struct {
	Values map[Named]string
	// entries has those that are a whole entry of an environment, under their own names.
	entries map[entry]string
}

// entry is a key in the environment of a service.
type entry struct{ service, key string }

// CredentialsOf returns those of some services, which were deployed from a source. specs is by the services' names.
func CredentialsOf(source project.Source, specs map[string]*swarm.ServiceSpec, memory Memory) Credentials {
	source.Values = RunningValues(source, specs)
	found := Credentials{Values: map[Named]string{}, entries: map[entry]string{}}
	for name, value := range ValuesOf(source, specs) {
		isForOneDeploy := name.Kind == project.KindVariable && source.Origins[name.Name] == project.ValueForOneDeploy
		if value.IsCredential && memory.Protects(name, value.Text) && !isForOneDeploy {
			found.Values[name] = value.Text
		}
	}

	for _, use := range source.Uses {
		if !InEnvironment(use) {
			continue
		}
		name := OfVariable(use.Key)
		if use.Kind == project.UseEnvFile {
			name = OfEnvFile(use.File, use.Key)
		}

		value, isCredential := found.Values[name]
		if !isCredential {
			continue
		}
		if have := Read(specs[use.Object], use); have != nil && (use.Kind == project.UseEnvFile || have[0] == value) {
			found.entries[entry{use.Object, use.Key}] = have[0]
		}
	}
	return found
}

// RunningValues returns the values of a source as services have them. The source does not know of "service update", of
// "docker stack deploy" or of the rollback of one service. Its own value counts while some service has it, or if none tells.
func RunningValues(source project.Source, specs map[string]*swarm.ServiceSpec) map[string]string {
	running := map[string][]string{}
	for _, use := range source.Uses {
		spec := specs[use.Object]
		names := NamesIn(use)
		if len(names) == 0 || spec == nil || RunsOnce(spec) {
			continue
		}
		have := Read(spec, use)
		if have == nil {
			continue
		}

		if asDeployed, err := patternOf(use).words(source.Values); err == nil && slices.Equal(have, asDeployed) {
			for _, name := range names {
				running[name] = append(running[name], source.Values[name])
			}
			continue
		}
		for name, value := range RecoverWithDefaults(use, have, source.Values) {
			running[name] = append(running[name], value)
		}
	}

	values := map[string]string{}
	for name, recorded := range source.Values {
		values[name] = recorded
		if len(running[name]) > 0 && !slices.Contains(running[name], recorded) {
			values[name] = running[name][0]
		}
	}
	return values
}

// Delete removes the variables and keys whose names a function picks.
func (c Credentials) Delete(isLeftOut func(name string) bool) {
	maps.DeleteFunc(c.Values, func(name Named, _ string) bool { return isLeftOut(name.Name) })
	maps.DeleteFunc(c.entries, func(at entry, _ string) bool { return isLeftOut(at.key) })
}

// VariablesFor returns the credentials that the files of another version refer to.
func (c Credentials) VariablesFor(source project.Source) map[string]string {
	values := map[string]string{}
	for _, use := range source.Uses {
		for _, name := range NamesIn(use) {
			if value, isVariable := c.Values[OfVariable(name)]; isVariable {
				values[name] = value
			} else if value, isEntry := c.entries[entry{use.Object, use.Key}]; isEntry && use.Key == name {
				values[name] = value // It has moved to an env_file since.
			}
		}
	}
	return values
}

// ApplyCredentials writes credentials into the places that the services have for their names. Unlike Apply, it adds none.
func (a App) ApplyCredentials(c Credentials) (effects []Effect) {
	given := c.VariablesFor(a.Source)
	values := map[string]string{}
	maps.Copy(values, a.Source.Values)
	maps.Copy(values, given)

	for _, use := range a.Source.Uses {
		spec := a.Services[use.Object]
		if spec == nil || RunsOnce(spec) {
			continue
		}
		if use.Kind == project.UseEnvFile {
			effects = append(effects, c.applyToKey(spec, use)...)
			continue
		}

		feeding := slices.DeleteFunc(NamesIn(use), func(name string) bool { return given[name] == "" })
		if len(feeding) == 0 || Read(spec, use) == nil && !use.Bare {
			continue
		}
		had := RecoverWithDefaults(use, Read(spec, use), a.Source.Values)
		changed, err := a.rewrite(use, values, feeding)
		for _, name := range feeding {
			earlier, isKnown := had[name]
			if !isKnown {
				earlier = a.Source.Values[name]
			}
			if earlier != given[name] {
				effects = append(effects, Effect{name, use, changed, err})
			}
		}
	}
	return effects
}

// applyToKey prefers the value that the same service has, since its env_file may have been renamed.
func (c Credentials) applyToKey(spec *swarm.ServiceSpec, use project.Use) []Effect {
	value, isKnown := c.entries[entry{use.Object, use.Key}]
	if !isKnown {
		value, isKnown = c.Values[OfEnvFile(use.File, use.Key)]
	}
	if !isKnown {
		return nil
	}

	have := Read(spec, use)
	if have == nil || have[0] == value {
		return nil
	}
	Write(spec, use, []string{value})
	return []Effect{{Variable: use.Key, Use: use, Changed: true}}
}
