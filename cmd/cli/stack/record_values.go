package stack

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// This file says which values go into the app's record, and where each came from.

// recordValues needs the stack as it will be sent: with its jobs made, and without what a preview lacks.
func (s *Source) recordValues(stack *Stack) {
	source := stack.source
	if source == nil {
		return
	}
	values := s.values()
	for _, written := range s.reading.uses {
		use, isSent := stack.recordedUse(written)
		for _, name := range variables.NamesIn(use.Use) {
			value, hasValue := values[name]
			if hasValue && isSent && (s.preview == nil || s.showsInPreview(stack, use, value)) {
				source.Values[name] = value
			}
		}
	}
	source.Origins = s.origins(stack)
	s.recordProfiles(source)
	s.recordRememberedProfiles(source)
	for name, value := range sorted(source.Values) {
		// The leader compares these with its record, which lacks a value that was set with "service update".
		recorded, isRecorded := s.app.deployedFrom.Values[name]
		isByHand := isRecorded && recorded != value
		if kept, isKept := s.reading.kept[name]; isKept && kept == value && !isByHand && !s.returnsToEnvFile(name) {
			source.Kept = append(source.Kept, name)
		}
		_, isSet := s.app.set[name]
		if own, inFolder := s.reading.folder[name]; isSet && inFolder && own != value {
			source.Overridden = append(source.Overridden, name)
		}
	}
	slices.Sort(source.Overridden)
	source.Overridden = slices.Compact(source.Overridden)

	// Those who may read a preview must learn nothing about the values in the folder that it does not use.
	if s.preview == nil {
		s.recordIgnored(source)
		s.recordShadowed(source)
	}
}

// recordIgnored lets the next deploy tell whether the values that stored variables override are news.
func (s *Source) recordIgnored(source *project.Source) {
	// A deploy without the env file, as in CI, passes the digests on.
	source.Ignored = map[string]string{}
	for place, digest := range s.app.deployedFrom.Ignored {
		name, _, _ := strings.Cut(place, " ")
		if _, isSet := s.app.set[name]; isSet {
			source.Ignored[place] = digest
		}
	}

	shell := types.NewMapping(s.in.Env)
	for _, name := range source.Overridden {
		ignored := map[string]string{}
		for service, value := range s.reading.overriddenKeys[name] {
			ignored[name+" "+service] = value
		}

		isNew := false
		if own, inFolder := s.reading.folder[name]; inFolder && own != s.app.set[name] {
			_, inShell := shell[name]
			isNew = inShell && (s.isText() || !s.isCopyOfAnyEnvFile(name, shell))
			if !isNew {
				ignored[name] = own
			}
		}

		for place, value := range ignored {
			digest := fmt.Sprintf("%.8x", sha256.Sum256([]byte(place+"="+value)))
			isNew = isNew || source.Ignored[place] != digest
			source.Ignored[place] = digest
		}
		if !isNew {
			source.Reported = append(source.Reported, name)
		}
	}
}

// recordShadowed keeps the settings of env files that the shell has overridden. It leaves out credentials: the file's may be a placeholder.
func (s *Source) recordShadowed(source *project.Source) {
	source.Shadowed = map[string]string{}
	for name, origin := range source.Origins {
		value, isKnown := s.valueOfEnvFile(name)
		if origin != project.ValueFromFile && isKnown && !s.isUsedAsCredential(name, source.Values) {
			source.Shadowed[name] = value
		}
	}
}

// valueOfEnvFile returns what the env files have for a variable that the shell sets. For a missing file, the record may know.
func (s *Source) valueOfEnvFile(name string) (_ string, isKnown bool) {
	if value, inFile := s.vars[name]; inFile {
		return value, value != s.reading.folder[name] // NAME=${NAME} only passes the shell's value on.
	}
	if s.keepsFromEnvFile(name) {
		return s.app.deployedFrom.Values[name], true
	}

	value, isShadowed := s.app.shadowed(name)
	return value, isShadowed && (s.reading.lacksEnvFile || s.isText())
}

func (s *Source) isUsedAsCredential(name string, values map[string]string) bool {
	return slices.ContainsFunc(s.reading.uses, func(use fileUse) bool {
		return slices.Contains(variables.NamesIn(use.Use), name) && variables.IsCredentialAt(use.Use, name, values)
	})
}

func (s *Stack) specsByName() map[string]*swarm.ServiceSpec {
	specs := map[string]*swarm.ServiceSpec{}
	for _, spec := range s.Services {
		specs[spec.Name] = spec
	}
	return specs
}

func (s *Source) origins(stack *Stack) map[string]project.ValueOrigin {
	onlyForJobs := variables.App{Source: *stack.source, Services: stack.specsByName()}.OnlyForJobs()
	shell := types.NewMapping(s.in.Env)
	origins := map[string]project.ValueOrigin{}
	for name := range stack.source.Values {
		origin := s.originOf(name, shell)
		if origin == project.ValueFromShell && onlyForJobs[name] {
			origin = project.ValueForOneDeploy
		}
		if origin != "" {
			origins[name] = origin
		}
	}
	return origins
}

func (s *Source) originOf(name string, shell types.Mapping) project.ValueOrigin {
	_, isSet := s.app.set[name]
	_, isKept := s.reading.kept[name]
	ofShell, inShell := shell[name]
	deployed := s.app.deployedFrom
	deployedValue, wasDeployed := deployed.Values[name]
	repeatsDeployed := inShell && wasDeployed && ofShell == deployedValue

	switch {
	case isKept && s.returnsToEnvFile(name):
		return project.ValueFromFile
	case isKept:
		return deployed.Origins[name]
	case isSet:
		return ""
	case repeatsDeployed && deployed.Origins[name] == project.ValueFromFile:
		// CI may have a copy of the value. The next deploy without that copy must still keep and protect it.
		return project.ValueFromFile
	case s.isText(): // The web UI has one box for passwords and for one-off switches.
		return ""
	case inShell && !s.isCopyOfEnvFile(name, shell):
		return project.ValueFromShell
	}
	return project.ValueFromFile
}

// isCopyOfEnvFile reports whether the shell only repeats a value of the env files. Tools such as direnv copy all of .env into the shell.
func (s *Source) isCopyOfEnvFile(name string, shell types.Mapping) bool {
	ofFile, inFile := s.vars[name]
	return inFile && ofFile == shell[name] && !slices.Contains(s.askedOfShell, name)
}

func (a *appRecord) wasForOneDeploy(name string) bool {
	return a.deployedFrom.Origins[name] == project.ValueForOneDeploy
}

// specToKeepFrom returns the deployed spec of a service, or an empty one if its values must not be kept. No rollback writes a job,
// so a value that a job has and the record lacks may be from the shell of a deploy that was rolled back.
func (a *appRecord) specToKeepFrom(service string) swarm.ServiceSpec {
	spec := a.services[service].Spec
	recordIsComplete := a.deployedFrom.Origins != nil && !a.deployedFrom.Outdated
	if recordIsComplete && variables.RunsOnce(&spec) {
		return swarm.ServiceSpec{}
	}
	return spec
}
