// This file gives services their unquoted numbers and dates as they were typed. The loader makes 24.1 of 24.10, and 493 of 0755.

package stack

import (
	"fmt"
	"slices"
	"strings"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// The mappings of a service whose values are text.
const (
	inEnvironment  = "environment"
	inLabels       = "labels"
	inDeployLabels = "deploy.labels"
	inBuildArgs    = "build.args"
)

// scalarEntry is an entry of such a mapping that the loader has converted.
type scalarEntry struct {
	stackfile.Scalar
	service, mapping, key string
	// staysConverted is set if the converted value is deployed. It may be the password that a database was created with.
	staysConverted bool
}

func (e scalarEntry) path() []string {
	return slices.Concat([]string{"services", e.service}, strings.Split(e.mapping, "."), []string{e.key})
}

func (e scalarEntry) text() string {
	if e.staysConverted {
		return e.Converted()
	}
	return e.Typed
}

// use is the entry as the record has it. No spec shows a build argument, so only the record tells the next deploy its value.
func (e scalarEntry) use(stack string) (_ project.Use, isRecorded bool) {
	use := project.Use{Kind: project.UseEnv, Object: stack + "_" + e.service, Key: e.key, Text: []string{e.text()}}
	if e.mapping == inBuildArgs {
		use.Kind = project.UseBuild
		use.Key = strings.Join(e.path(), ".")
	}
	return use, e.mapping == inEnvironment || e.mapping == inBuildArgs
}

func isSamePlace(a, b project.Use) bool {
	return a.Kind == b.Kind && a.Object == b.Object && a.Key == b.Key
}

func (s *Source) scalarsOf(files []stackfile.File, env map[string]string) *stackfile.Scalars {
	return stackfile.NewScalars(files, s.dir, func(text string) string {
		expanded, _ := variables.Render(text, env) // The loader reports what is wrong with it.
		return expanded
	})
}

// findScalars takes the tree that a loader has made of the files.
func (s *Source) findScalars(files []stackfile.File, env map[string]string, tree map[string]any) (entries []scalarEntry) {
	scalars := s.scalarsOf(files, env)
	for service := range sorted(object(tree["services"])) {
		for _, mapping := range []string{inEnvironment, inLabels, inDeployLabels, inBuildArgs} {
			for key, scalar := range sorted(scalars.Under(service, strings.Split(mapping, ".")...)) {
				entry := scalarEntry{Scalar: scalar, service: service, mapping: mapping, key: key}
				if entry.setterIn(tree) != nil {
					entries = append(entries, entry)
				}
			}
		}
	}
	return entries
}

// setterIn returns nil unless the tree has the converted value at the entry's place. Merging turns a mapping into a list of KEY=VALUE.
func (e scalarEntry) setterIn(tree map[string]any) (set func(string)) {
	path := e.path()
	var mapping any = tree
	for _, key := range path[:len(path)-1] {
		mapping = object(mapping)[key]
	}

	list, _ := mapping.([]any)
	if i := slices.Index(list, any(e.key+"="+e.Converted())); i >= 0 {
		return func(text string) { list[i] = e.key + "=" + text }
	}
	if value, found := object(mapping)[e.key]; found && fmt.Sprint(value) == e.Converted() {
		return func(text string) { object(mapping)[e.key] = text }
	}
	return nil
}

func writeScalars(tree map[string]any, entries []scalarEntry) {
	for _, entry := range entries {
		entry.setterIn(tree)(entry.text())
	}
}

// restoreScalars corrects a model that is about to be deployed, and its uses.
func (s *Source) restoreScalars(stack string, m model) {
	entries := s.findScalars(s.files, m.details.Environment, m.tree)
	if len(entries) == 0 {
		return
	}

	recorded := s.scalarsOf(s.recordedFiles(), s.app.deployedFrom.Values)
	for i, entry := range entries {
		entries[i].staysConverted = s.app.hasConverted(stack, entry, recorded)
	}

	// A new worker needs the password that the other services have.
	for i, entry := range entries {
		_, exists := s.app.services[stack+"_"+entry.service]
		isKeptTwin := func(other scalarEntry) bool {
			return other.staysConverted && other.key == entry.key && other.Typed == entry.Typed
		}
		if !exists && entry.mapping == inEnvironment && slices.ContainsFunc(entries, isKeptTwin) {
			entries[i].staysConverted = true
		}
	}

	writeScalars(m.tree, entries)
	s.reading.scalars = entries
	for _, entry := range entries {
		s.recordScalar(stack, entry)
	}
}

func (s *Source) recordScalar(stack string, entry scalarEntry) {
	use, isRecorded := entry.use(stack)
	if !isRecorded {
		return
	}

	i := slices.IndexFunc(s.reading.uses, func(other fileUse) bool { return isSamePlace(other.Use, use) })
	if i >= 0 {
		s.reading.uses[i].Use = use
	} else {
		s.reading.uses = append(s.reading.uses, fileUse{Use: use, path: entry.path()})
	}
}

// recordedFiles returns the deployed Compose files, as far as they can be read.
func (s *Source) recordedFiles() (files []stackfile.File) {
	for _, recorded := range s.app.deployedFrom.Files {
		if f, err := stackfile.Read(recorded.Name, strings.NewReader(recorded.Text)); err == nil {
			f.Alone = s.isText()
			files = append(files, f)
		}
	}
	return files
}

// hasConverted reports whether the converted value of an entry is the deployed one. recorded has the scalars of the deployed files.
func (a *appRecord) hasConverted(stack string, entry scalarEntry, recorded *stackfile.Scalars) bool {
	// Whoever changes 3.1 to 3.10 means the new text.
	typed, wasTyped := recorded.TypedAt(entry.service, strings.Split(entry.mapping, "."), entry.key)
	if wasTyped && typed != entry.Typed && !a.deployedFrom.Outdated {
		return false
	}

	spec := a.services[stack+"_"+entry.service].Spec
	switch entry.mapping {
	case inLabels:
		return orZero(spec.TaskTemplate.ContainerSpec).Labels[entry.key] == entry.Converted()
	case inDeployLabels:
		return spec.Labels[entry.key] == entry.Converted()
	}

	use, _ := entry.use(stack)
	switch have := variables.Read(&spec, use); {
	case slices.Equal(have, []string{entry.Converted()}):
		return true
	case slices.Equal(have, []string{entry.Typed}), a.deployedFrom.Outdated:
		return false
	}

	// What is left is a build argument, a service that was removed, or a key that a stored variable overrides.
	// Releases that converted all values recorded no project, no such argument, and floats without an exponent.
	convertedAll := a.deployedFrom.Inputs.Project == ""
	for _, old := range a.deployedFrom.Uses {
		if isSamePlace(old, use) {
			text := strings.Join(old.Text, "")
			return text == entry.Converted() || convertedAll && text == labelValue(entry.Value)
		}
	}
	if convertedAll && entry.mapping == inBuildArgs {
		before, found := recorded.Under(entry.service, "build", "args")[entry.key]
		return found && before.Converted() == entry.Converted()
	}
	return false
}

// warnOfConvertedScalars shows no value, since it may be a password.
func (s *Source) warnOfConvertedScalars(stack *Stack) {
	for _, entry := range s.reading.scalars {
		if entry.staysConverted && stack.Services[entry.service] != nil {
			stack.warn("the deployed value stays, which is this number or date in another spelling: put it in quotes to deploy it as written", entry.path()...)
		}
	}
}
