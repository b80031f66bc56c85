package dbservers

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/redisargs"
	"skein/manager/api/volume"
)

// role is what a command does with the image of a database.
type role int

const (
	unclear role = iota
	server
	client
)

var (
	serverPrograms = []string{"postgres", "mysqld", "mariadbd", "mongod", "redis-server", "valkey-server", "elasticsearch", "eswrapper", "sqlservr"}
	clientPrograms = []string{
		"psql", "pg_dump", "pg_dumpall", "pg_restore", "pg_basebackup", "pg_receivewal", "pg_isready",
		"mysql", "mysqldump", "mysqladmin", "mariadb", "mariadb-dump", "mariadb-admin", "mariadb-backup", "mariabackup",
		"mongo", "mongosh", "mongodump", "mongorestore", "mongoexport", "mongoimport",
		"redis-cli", "redis-sentinel", "valkey-cli", "valkey-sentinel", "sqlcmd",
	}
	// relocatingOptions can make a server use other files than those of its image's default.
	relocatingOptions = []string{"-D", "data_directory", "--datadir", "--dbpath", "--dir", "--dbfilename", "--sentinel", "-Epath.data"}
)

// roleOf reads the entrypoint and the arguments that a service gives. Of a shell's script it reads only a single command.
func roleOf(command []string) role {
	if len(command) == 0 {
		return server
	}

	program, args := path.Base(command[0]), command[1:]
	isScript := (program == "sh" || program == "bash") && len(args) == 2 && args[0] == "-c"
	isOption := strings.HasPrefix(command[0], "-") // The image's entrypoint puts the server before it.

	switch {
	case program == "docker-entrypoint.sh", program == "exec":
		return roleOf(args)
	case isScript && !strings.ContainsAny(strings.TrimSpace(args[1]), ";&|\n"):
		return roleOf(strings.Fields(args[1]))
	case !isOption && slices.Contains(clientPrograms, program):
		return client
	case slices.ContainsFunc(command, mayRelocate):
		return unclear
	case isOption, slices.Contains(serverPrograms, program):
		return server
	}
	return unclear
}

func mayRelocate(arg string) bool {
	option, _, _ := strings.Cut(arg, "=")
	isConfigFile := path.Ext(arg) == ".conf" || path.Ext(arg) == ".cnf"
	return isConfigFile || slices.Contains(relocatingOptions, option)
}

// SavesNothing reports whether a container is a Redis that cannot overwrite the files of another.
func SavesNothing(container *swarm.ContainerSpec) bool {
	return volume.IsRedisImage(container.Image) && redisargs.SavesNothing(slices.Concat(container.Command, container.Args), container.Env)
}
