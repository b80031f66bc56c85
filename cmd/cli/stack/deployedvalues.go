package stack

import (
	"cmp"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// This file finds the deployed value of a variable, or of a key of an env_file. What runs counts before the record, since
// "docker stack deploy" and "service update" rotate keys too.

// deployedValue is what a stack has under a name. The zero value says that it has nothing.
type deployedValue struct {
	text         string
	isKnown      bool
	isCredential bool
	// isProtected is false for a value that is committed, or that only says that there is none.
	isProtected bool
}

func (v deployedValue) isGuarded() bool { return v.isCredential && v.isProtected }

// place is a key in the environment of a service, by the service's full name.
type place struct{ service, key string }

// deployedValues has the indexes that keep the work linear in the number of values.
type deployedValues struct {
	app    *appRecord
	memory variables.Memory

	uses, formerUses map[string][]project.Use // by variable
	formerUseAt      map[place]project.Use
	formerReaders    map[variables.Named][]string // the services that have a key from an env_file
	environments     map[string]map[string]string // see environment
}

func (s *Source) deployedValues(stack string) *deployedValues {
	v := &deployedValues{
		app:    &s.app,
		memory: variables.Memory{ValueMemory: s.app.deployedFrom.Memory, Stack: stack},

		uses:          map[string][]project.Use{},
		formerUses:    map[string][]project.Use{},
		formerUseAt:   map[place]project.Use{},
		formerReaders: map[variables.Named][]string{},
		environments:  map[string]map[string]string{},
	}
	for _, use := range s.reading.uses {
		for _, name := range variables.NamesIn(use.Use) {
			v.uses[name] = append(v.uses[name], use.Use)
		}
	}

	for _, use := range s.app.deployedFrom.Uses {
		for _, name := range variables.NamesIn(use) {
			v.formerUses[name] = append(v.formerUses[name], use)
		}
		if variables.InEnvironment(use) {
			v.formerUseAt[place{use.Object, use.Key}] = use
		}
		if use.Kind == project.UseEnvFile {
			name := variables.OfEnvFile(use.File, use.Key)
			v.formerReaders[name] = append(v.formerReaders[name], use.Object)
		}
	}
	return v
}

// environment returns that of a service as its last deploy has asked for it, or else as it runs or last ran.
func (v *deployedValues) environment(service string) map[string]string {
	if v.environments[service] == nil {
		spec := v.app.lastSpec(service)
		if asked, isAsked := v.app.AskedEnv[service]; isAsked {
			spec = specWithEnv(asked)
		}
		v.environments[service] = variables.EnvironmentOf(spec)
	}
	return v.environments[service]
}

// ofVariable takes the value that the deploy offers for the deployed one if some service has it. The others are then behind.
func (v *deployedValues) ofVariable(name, offered string) deployedValue {
	if stored, isStored := v.app.set[name]; isStored {
		return v.variableWith(name, stored)
	}

	recorded, isRecorded := v.app.deployedFrom.Values[name]
	wasBlank := !isRecorded && len(v.formerUses[name]) > 0 && v.app.knowsFiles()
	if v.app.Purged || wasBlank || v.app.wasForOneDeploy(name) {
		return deployedValue{}
	}

	running := v.runningValues(name)
	switch {
	case len(running) == 1:
		return v.variableWith(name, running[0])
	case offered != "" && slices.Contains(running, offered):
		return v.variableWith(name, offered)
	case isRecorded && v.wasInUse(name):
		return v.variableWith(name, recorded)
	case len(running) > 0:
		return v.variableWith(name, running[0])
	}
	return deployedValue{}
}

func (v *deployedValues) variableWith(name, text string) deployedValue {
	value := deployedValue{text: text, isKnown: true, isProtected: v.memory.Protects(variables.OfVariable(name), text)}
	for _, use := range slices.Concat(v.uses[name], v.formerUses[name]) {
		values := map[string]string{name: text}
		for _, other := range variables.NamesIn(use) {
			if other != name {
				values[other] = cmp.Or(v.app.deployedFrom.Values[other], "unknown-value") // The place may require one.
			}
		}
		value.isCredential = value.isCredential || variables.IsCredentialAt(use, name, values)
	}
	return value
}

// wasInUse is false for a variable whose services were all behind a profile. The record has its value all the same.
func (v *deployedValues) wasInUse(name string) bool {
	for _, use := range v.formerUses[name] {
		isOfService := use.Object != "" && use.Kind != project.UseSecret && use.Kind != project.UseConfig
		if !isOfService || v.app.lastSpec(use.Object).TaskTemplate.ContainerSpec != nil {
			return true
		}
	}
	return false
}

// runningValues returns the different values that services have in the places of a variable.
func (v *deployedValues) runningValues(name string) (values []string) {
	for _, use := range v.uses[name] {
		text, hasText := v.environment(use.Object)[use.Key]
		if use.Kind != project.UseEnv || !hasText || !v.tellsValue(use, name) {
			continue
		}

		value, isFound := variables.RecoverWithDefaults(use, []string{text}, v.app.deployedFrom.Values)[name]
		if isFound && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}

// tellsValue reports whether what a service has at a place of the new files is the value of a variable there.
func (v *deployedValues) tellsValue(use project.Use, name string) bool {
	if v.app.stores(use.Key) {
		return false
	}
	if !v.app.knowsFiles() {
		return true
	}

	// "skein env unset" has written neither a job nor what a deploy has asked for, so the record knows better.
	at := place{use.Object, use.Key}
	if former := v.formerUseAt[at]; former.Kind == project.UseEnv && slices.Equal(former.Text, use.Text) {
		_, isAsked := v.app.AskedEnv[use.Object]
		return !isAsked && !variables.RunsOnce(v.app.lastSpec(use.Object))
	}

	// A variable that is new to the files, as after a typo in its name, inherits what its place had.
	return len(v.formerUses[name]) == 0 && v.hadOutsideValue(at)
}

// hadOutsideValue reports whether a place had a protected value, and not one that the Compose files spell out.
func (v *deployedValues) hadOutsideValue(at place) bool {
	former, isKnown := v.formerUseAt[at]
	switch {
	case !v.app.knowsFiles():
		return true
	case !isKnown: // A job still has the keys that were unset.
		return !variables.RunsOnce(v.app.lastSpec(at.service))
	case former.Kind == project.UseEnvFile:
		return v.memory.Protects(variables.OfEnvFile(former.File, at.key), v.environment(at.service)[at.key])
	}

	for _, name := range variables.NamesIn(former) {
		if v.memory.Protects(variables.OfVariable(name), v.app.deployedFrom.Values[name]) {
			return true
		}
	}
	return false
}

// ofKey is ofVariable for a key that some services are about to get from an env_file.
func (v *deployedValues) ofKey(name variables.Named, readers []string, offered string) deployedValue {
	if stored, isStored := v.app.set[name.Name]; isStored {
		return deployedValue{text: stored, isKnown: true, isCredential: variables.IsCredential(name.Name, stored), isProtected: true}
	}

	// A new or renamed service must get the key that the others have.
	holders := v.holdersAmong(readers, name.Name)
	if len(holders) == 0 {
		holders = v.holdersAmong(v.formerReaders[name], name.Name)
	}
	if len(holders) == 0 || v.app.Purged {
		return deployedValue{}
	}

	holder := holders[0]
	for _, service := range holders {
		if offered != "" && v.environment(service)[name.Name] == offered {
			holder = service
		}
	}
	text := v.environment(holder)[name.Name]
	isProtected := v.memory.Protects(name, text) && v.hadOutsideValue(place{holder, name.Name})
	return deployedValue{text: text, isKnown: true, isCredential: variables.IsCredential(name.Name, text), isProtected: isProtected}
}

// holdersAmong returns the services that have a key. Jobs count only if no other has it, since no update by hand reaches them.
func (v *deployedValues) holdersAmong(services []string, key string) []string {
	var jobs, others []string
	for _, service := range services {
		if _, hasKey := v.environment(service)[key]; !hasKey {
			continue
		}

		if variables.RunsOnce(v.app.lastSpec(service)) {
			jobs = append(jobs, service)
		} else {
			others = append(others, service)
		}
	}

	if len(others) == 0 {
		return jobs
	}
	return others
}
