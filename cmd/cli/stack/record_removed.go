package stack

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
	"skein/runtime/shellquote"
)

// Values from a folder are kept only while the stack has services. Its volumes outlive "stack rm", and still need their passwords.

// checkBlankedCredentials is the refusal of --strict to bring a removed stack back without the credentials that it had.
func (s *Source) checkBlankedCredentials(name string, stack *Stack) error {
	if len(s.app.services) > 0 {
		return nil
	}

	blanked := slices.Concat(s.blankedReferences(stack), s.blankedEnvFileKeys(stack))
	if len(blanked) == 0 {
		return nil
	}

	slices.Sort(blanked)
	return fmt.Errorf(`--strict refuses to blank %.500s: the stack had a value before it was removed, and none is set here. `+
		`Store one with "skein env set --stack %s NAME=VALUE", or add it to your env file. An empty value counts too`,
		strings.Join(slices.Compact(blanked), ", "), shellquote.Word(name))
}

// blankedReferences returns the recorded credentials that the files refer to, and that have no value now.
func (s *Source) blankedReferences(stack *Stack) (names []string) {
	for _, use := range s.reading.uses {
		if use.path[0] == "services" && stack.Services[use.path[1]] == nil {
			continue // Its profile is not enabled.
		}
		for _, name := range s.lost(use.Use) {
			if s.app.recordsCredential(use.Use, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// recordsCredential reports whether a variable had a value that is a credential by its name or by its place, as in a database's URL.
func (a *appRecord) recordsCredential(use project.Use, name string) bool {
	value := a.deployedFrom.Values[name]
	if value == "" {
		return false
	}
	if redact.Field("Env."+name, value) != value {
		return true
	}

	text, _ := variables.Render(strings.Join(use.Text, " "), a.deployedFrom.Values) // After an error, only the name could tell.
	return strings.Count(redact.Field("Env."+use.Key, text), value) < strings.Count(text, value)
}

// blankedEnvFileKeys returns the credentials that services had from an env file which is missing now. The record has only their names.
func (s *Source) blankedEnvFileKeys(stack *Stack) (names []string) {
	const anyValue = "unknown-value"
	for _, file := range s.reading.envFiles {
		spec := stack.Services[file.service]
		if !file.missing || spec == nil {
			continue
		}

		for _, use := range s.app.deployedFrom.Uses {
			isLost := use.Object == spec.Name && use.File == file.name && variables.Read(spec, use) == nil
			_, isSet := s.app.set[use.Key]
			if isLost && !isSet && redact.Field("Env."+use.Key, anyValue) != anyValue {
				names = append(names, use.Key)
			}
		}
	}
	return names
}
