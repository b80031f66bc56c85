package variables

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/redact"
)

// This file names the values that a stack has from outside its Compose files, and says which of them are credentials.

// Named identifies one such value. Two env files may have the same key with different values.
type Named struct {
	Kind project.ValueKind
	Name string
	File string // only of an env_file's key
}

// OfVariable names the value of ${NAME}.
func OfVariable(name string) Named { return Named{Kind: project.KindVariable, Name: name} }

// OfEnvFile names the value of a key in a service's env_file.
func OfEnvFile(file, key string) Named {
	return Named{Kind: project.KindEnvFileKey, Name: key, File: file}
}

// OfSecret names the content of a secret's file, by the secret's full name.
func OfSecret(name string) Named { return Named{Kind: project.KindSecretFile, Name: name} }

// String is the key of the value in a project.ValueMemory, which is stored.
func (n Named) String() string {
	switch n.Kind {
	case project.KindEnvFileKey:
		return n.Name + " " + n.File
	case project.KindSecretFile:
		return "secret:" + n.Name
	}
	return n.Name
}

// Value is what a stack has under a name.
type Value struct {
	Text         string
	IsCredential bool
}

// ValuesOf returns the variables of a source, and the keys that services have from its env files. specs is by the services' names.
func ValuesOf(source project.Source, specs map[string]*swarm.ServiceSpec) map[Named]Value {
	values := map[Named]Value{}
	for _, use := range source.Uses {
		for _, name := range NamesIn(use) {
			if text, hasValue := source.Values[name]; hasValue {
				isCredential := values[OfVariable(name)].IsCredential || IsCredentialAt(use, name, source.Values)
				values[OfVariable(name)] = Value{Text: text, IsCredential: isCredential}
			}
		}
	}

	environments := map[string]map[string]string{}
	for _, use := range source.Uses {
		if use.Kind != project.UseEnvFile {
			continue
		}
		if environments[use.Object] == nil {
			environments[use.Object] = EnvironmentOf(specs[use.Object])
		}

		if text, hasValue := environments[use.Object][use.Key]; hasValue {
			values[OfEnvFile(use.File, use.Key)] = Value{Text: text, IsCredential: IsCredential(use.Key, text)}
		}
	}
	return values
}

// EnvironmentOf returns the keys of a service that have values. The spec may be nil.
func EnvironmentOf(spec *swarm.ServiceSpec) map[string]string {
	environment := map[string]string{}
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return environment
	}

	for _, entry := range spec.TaskTemplate.ContainerSpec.Env {
		if key, value, hasValue := strings.Cut(entry, "="); hasValue {
			environment[key] = value
		}
	}
	return environment
}

// IsCredential reports whether a value is certainly one, by its name or its form.
func IsCredential(name, value string) bool {
	return !IsAbsent(value) && redact.GradeOf(name, value) == redact.GradeCredential
}

// IsCredentialAt reports whether a variable is a credential by its name or by its place, as in a secret or a database's URL.
func IsCredentialAt(use project.Use, name string, values map[string]string) bool {
	value := values[name]
	if IsAbsent(value) {
		return false
	}
	if use.Kind == project.UseSecret || IsCredential(name, value) {
		return true
	}

	text, _ := Render(strings.Join(use.Text, " "), values) // It is empty if the place requires a value that is not given.
	isHiddenThere := strings.Count(redact.Field("Env."+use.Key, text), value) < strings.Count(text, value)
	return isHiddenThere && redact.GradeOf(use.Key, text) == redact.GradeCredential
}

// IsAbsent reports whether a value only says that there is none, as Laravel's MAIL_PASSWORD=null does.
func IsAbsent(value string) bool {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "", "null", "none", "false":
		return true
	}
	return false
}
