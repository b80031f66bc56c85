package volume

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
	"skein/manager/api/redisargs"
)

// Role is what a command does with the image of a database.
type Role int

// The roles.
const (
	// RoleScript is any other program. It may start a server, or be a sidecar that makes dumps.
	RoleScript Role = iota
	RoleClient
	RoleServer
)

// launchers are words that only pass the rest of a command on.
var launchers = []string{"docker-entrypoint.sh", "permissions_check.sh", "launch_sqlservr.sh", "exec", "tini", "dumb-init", "--"}

// roleOf reads the entrypoint and the arguments that a service gives.
func roleOf(command []string) Role {
	command = unwrap(command)
	switch {
	case len(command) == 0:
		return RoleServer
	case slices.Contains(command, "--sentinel"):
		return RoleClient
	case !onlyConfigures(command) && knowndb.IsClient(path.Base(command[0])):
		return RoleClient
	case !onlyConfigures(command) && ServerProgram(command) == "":
		return RoleScript
	}
	return RoleServer
}

// unwrap returns the command that launchers run in the end. Of a shell's script it reads only a single command.
func unwrap(command []string) []string {
	if len(command) == 0 {
		return nil
	}

	program, args := path.Base(command[0]), command[1:]
	isScript := (program == "sh" || program == "bash") && len(args) == 2 && args[0] == "-c"
	switch {
	case slices.Contains(launchers, program):
		return unwrap(args)
	case isScript && !strings.ContainsAny(strings.TrimSpace(args[1]), ";&|\n"):
		return unwrap(strings.Fields(args[1]))
	}
	return command
}

// onlyConfigures reports whether a command names no program. The entrypoint of a database's image puts the server before it.
func onlyConfigures(command []string) bool {
	return len(command) > 0 && (strings.HasPrefix(command[0], "-") || isConfigFile(command[0]))
}

func isConfigFile(arg string) bool { return path.Ext(arg) == ".conf" || path.Ext(arg) == ".cnf" }

// optionValue returns the last value that a command gives to an option, and "" if there is none. The value follows "=", is the next
// word, or is attached to a one-letter option.
func optionValue(command []string, option string) (value string) {
	isOneLetter := len(option) == len("-D")
	for i, word := range command {
		rest, found := strings.CutPrefix(strings.Trim(word, `"'`), option)
		switch {
		case !found:
		case rest == "" && i+1 < len(command):
			value = command[i+1]
		case strings.HasPrefix(rest, "="), strings.HasPrefix(rest, " "):
			value = rest[1:]
		case isOneLetter:
			value = rest
		}
	}
	return strings.Trim(value, `"'`)
}

// resolvePath returns the absolute path that the value of an option stands for. It is "" if the spec does not tell, because the value
// depends on the image's variables or working directory.
func resolvePath(container *swarm.ContainerSpec, value string) string {
	isKnown := value != "" && !strings.Contains(value, "$(")
	value = os.Expand(value, func(name string) string {
		variable := variableIn(container.Env, name)
		isKnown = isKnown && variable != ""
		return variable
	})

	if !path.IsAbs(value) {
		value = path.Join(container.Dir, value)
	}
	if !isKnown || !path.IsAbs(value) {
		return ""
	}
	return path.Clean(value)
}

func variableIn(env []string, name string) (value string) {
	for _, entry := range env {
		if rest, found := strings.CutPrefix(entry, name+"="); found {
			value = rest
		}
	}
	return value
}

// mayChooseRedisFiles reports whether the command of a Redis may select other files than its defaults in a way that Skein cannot read.
func mayChooseRedisFiles(container *swarm.ContainerSpec) bool {
	command := unwrap(slices.Concat(container.Command, container.Args))
	directory := optionValue(command, "--dir")
	hasUnknownDirectory := directory != "" && resolvePath(container, directory) == ""

	return hasUnknownDirectory || slices.ContainsFunc(command, isConfigFile) || optionValue(command, "--dbfilename") != ""
}

// ServerProgram returns the name of the database server that a command runs, such as "postgres", and "" if it names none.
func ServerProgram(command []string) string {
	command = unwrap(command)
	if len(command) == 0 || onlyConfigures(command) {
		return ""
	}

	program := path.Base(command[0])
	if _, found := knowndb.OfProgram(program); !found {
		return ""
	}
	return program
}

// MayRunServer reports whether a container's whole command names a database server, or leaves the program to its entrypoint.
func MayRunServer(command []string) bool {
	return ServerProgram(command) != "" || onlyConfigures(unwrap(command))
}

// Program is the database server that a node has seen in a container whose image Skein does not know by name.
type Program struct {
	Name string
	// Directory is where the image's environment puts the data, "" if it does not say.
	Directory string `json:",omitempty"`
}

// ProgramOf returns the server of a container, and the zero value if it runs none, or a Redis that saves nothing. command is its whole
// entrypoint followed by its arguments. imageCommand and imageEnv are the defaults of its image.
func ProgramOf(command, env, imageCommand, imageEnv []string) Program {
	name := ServerProgram(command)
	if onlyConfigures(unwrap(command)) {
		name = ServerProgram(imageCommand)
	}

	known, found := knowndb.OfProgram(name)
	if !found || roleOf(command) == RoleClient || known.Name == knowndb.Redis && redisargs.SavesNothing(command, env) {
		return Program{}
	}
	return Program{Name: name, Directory: directoryIn(known.Layout, imageEnv)}
}

// SavesNothing reports whether a container is a Redis that cannot overwrite the files of another.
func SavesNothing(container *swarm.ContainerSpec) bool {
	return IsRedisImage(container.Image) && redisargs.SavesNothing(slices.Concat(container.Command, container.Args), container.Env)
}
