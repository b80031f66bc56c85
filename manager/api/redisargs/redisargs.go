// Package redisargs reads the command line of Redis and Valkey. Nodes and plans both ask it, so that they agree.
package redisargs

import (
	"path"
	"slices"
	"strings"
)

var (
	// launchers are the words of the official images' entrypoints, which pass their arguments on.
	launchers = []string{"tini", "--", "docker-entrypoint.sh"}
	servers   = []string{"redis-server", "valkey-server"}

	// emptyValues has quotes too: the server removes those that no shell has.
	emptyValues = []string{"", `""`, "''"}

	// settingWords are in the names of variables from which entrypoints take more settings, such as VALKEY_EXTRA_FLAGS.
	settingWords = []string{"ARGS", "FLAGS", "OPT", "CONF", "SAVE", "RDB", "AOF", "APPEND", "PERSIST"}
)

// SavesNothing reports whether it is certain that a server writes no files for its next run. command is a container's entrypoint followed
// by its arguments. Files are deleted on a yes, so a script, a shell and a configuration file all count as saving.
func SavesNothing(command, env []string) bool {
	options, isComplete := parse(command)
	if !isComplete || slices.ContainsFunc(env, mayAddSettings) {
		return false
	}

	savingIsOff := false
	for _, o := range options {
		switch o.name {
		case "save":
			savingIsOff = len(o.values) == 1 && slices.Contains(emptyValues, o.values[0])
		case "appendonly", "cluster-enabled": // A member of a cluster saves its identity.
			if !slices.Equal(o.values, []string{"no"}) {
				return false
			}
		case "include", "aclfile", "sentinel":
			return false
		case "shutdown-on-sigterm", "shutdown-on-sigint":
			if slices.Contains(strings.Fields(strings.Join(o.values, " ")), "save") {
				return false
			}
		}
	}
	return savingIsOff
}

// option is in lower case, and has no dashes before its name.
type option struct {
	name   string
	values []string
}

// parse returns a server's options, and whether the command consists of nothing else.
func parse(command []string) (options []option, isComplete bool) {
	for len(command) > 0 && slices.Contains(launchers, path.Base(command[0])) {
		command = command[1:]
	}

	// The entrypoint puts the server before a leading option.
	if len(command) > 0 && slices.Contains(servers, path.Base(command[0])) {
		command = command[1:]
	}

	for _, arg := range command {
		arg = strings.ToLower(arg)
		switch {
		case arg == "-", strings.Contains(arg, "\n"): // more settings, from the standard input or in further lines
			return nil, false
		case strings.HasPrefix(arg, "--"):
			words := strings.Fields(arg) // One argument may have the values too.
			options = append(options, option{name: strings.TrimPrefix(words[0], "--"), values: words[1:]})
		case len(options) == 0: // another program, or a configuration file
			return nil, false
		default:
			last := &options[len(options)-1]
			last.values = append(last.values, arg)
		}
	}
	return options, true
}

func mayAddSettings(variable string) bool {
	name, value, _ := strings.Cut(variable, "=")
	isForServer := strings.HasPrefix(name, "REDIS") || strings.HasPrefix(name, "VALKEY")
	isInName := func(word string) bool { return strings.Contains(name, word) }

	return isForServer && value != "" && slices.ContainsFunc(settingWords, isInName)
}
