// This file reads variables, commands and files as lists of names with values.

package leaks

import (
	"path"
	"slices"
	"strings"
)

// setting is a value with the name that it has there, if any.
type setting struct {
	source string
	name   string // in capitals, with _ between its words
	value  string
	secret bool // it is the whole content of a secret, and so a credential whatever its name
}

func normalize(name string) string {
	return strings.ToUpper(strings.Join(strings.FieldsFunc(name, func(r rune) bool { return strings.ContainsRune("_.-", r) }), "_"))
}

func (s Service) commandSource() string { return "command:" + s.Key }

// scopes returns the service's settings in groups, within which an address and a password may belong together. Each file with settings
// is one group. The environment, the command and the secrets that hold a single value are another.
func (s Service) scopes() (scopes [][]setting) {
	var process []setting
	namesByPath := map[string]string{}
	for _, variable := range s.Env {
		name, value, _ := strings.Cut(variable, "=")
		process = append(process, setting{source: name, name: normalize(name), value: value})
		if strings.ContainsAny(value, " ;{") { // such as a connection string, or the options of a JVM
			scopes = append(scopes, readAssignments(name, value, false))
		}
		namesByPath[value] = strings.TrimSuffix(normalize(name), "_FILE")
	}
	process = append(process, s.readCommand()...)
	for _, file := range s.Files {
		text := strings.TrimSpace(file.Content)
		isCode := slices.Contains([]string{".py", ".js", ".mjs", ".ts", ".php", ".rb", ".lua", ".go", ".sql", ".html", ".css"}, path.Ext(file.Target))
		settings := readAssignments(file.Source, text, isCode)
		whole := setting{source: file.Source, value: text}
		isOneWord := !strings.ContainsAny(text, " \n")
		if isOneWord || len(settings) == 0 {
			whole.secret = strings.HasPrefix(file.Source, "secret:")
		}
		if isOneWord || whole.secret {
			whole.name = namesByPath[file.Target]
			if whole.name == "" {
				whole.name = normalize(strings.TrimSuffix(path.Base(file.Target), ".txt"))
			}
		}
		process = append(process, whole)
		scopes = append(scopes, settings)
	}
	return append(scopes, process)
}

// readCommand also reads the words of a script that is given to a shell.
func (s Service) readCommand() []setting {
	text := strings.Join(s.Command, " ")
	settings := append(readAssignments(s.commandSource(), text, false), setting{source: s.commandSource(), value: text})
	words := strings.Fields(text)
	for i := 1; i < len(words); i++ {
		flag, value := words[i-1], strings.Trim(words[i], `"';`)
		if flag == "-h" && strings.Contains(value, ".") {
			flag = "--host"
		}
		if strings.HasPrefix(flag, "--") && !strings.Contains(flag, "=") && !strings.HasPrefix(value, "-") && !isReference(value) {
			settings = append(settings, setting{source: s.commandSource(), name: normalize(flag), value: value})
		}
	}
	return settings
}

// readAssignments finds NAME=VALUE and NAME: VALUE, as most formats of configuration have them. In source code only strings are values.
func readAssignments(source, text string, isCode bool) (settings []setting) {
	for _, m := range patterns().assignment.FindAllStringSubmatch(text, -1) {
		name, quoted, bare := m[1]+m[2], m[3]+m[4], m[5]
		if isCode && quoted == "" || isReference(quoted+bare) {
			continue
		}
		settings = append(settings, setting{source: source, name: normalize(name), value: quoted + bare})
	}
	return settings
}

// isReference reports whether a shell or a template will put something else in the place of a value.
func isReference(value string) bool { return patterns().reference.MatchString(value) }
