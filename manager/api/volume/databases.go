package volume

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
)

// Database is a database or a message broker that Skein recognizes by the name of its image.
type Database struct {
	Product string
	// Directory is where the usual image keeps its files, "" if Skein does not know.
	Directory string
	// Variable is the environment variable that names another directory.
	Variable string

	repositories []string // how the name of the repository ends
	programs     []string // of its server
	options      []string // of its server, which name the data directory; an earlier one overrides a later one
	// versioned matches the directory of newer images, which has their version in it.
	versioned string
}

const productRedis = "Redis"

var databases = []Database{
	{Product: "SQL Server", repositories: []string{"mssql/server"}, programs: []string{"sqlservr"}, Directory: "/var/opt/mssql/data"},
	{
		Product: "MySQL", repositories: []string{"mysql", "mariadb"}, programs: []string{"mysqld", "mariadbd"},
		Directory: "/var/lib/mysql", options: []string{"--datadir"},
	},
	{
		Product: "PostgreSQL", repositories: []string{"postgres", "postgis", "pgvector", "timescaledb"}, programs: []string{"postgres"},
		Directory: "/var/lib/postgresql/data", versioned: "/var/lib/postgresql/[1-9][0-9]/docker", Variable: "PGDATA",
		options: []string{"data_directory", "-cdata_directory", "--data_directory", "--data-directory", "-D"},
	},
	{
		Product: productRedis, repositories: []string{"redis", "valkey"}, programs: []string{"redis-server", "valkey-server"},
		Directory: "/data", options: []string{"--dir"},
	},
	{
		Product: "Elasticsearch", repositories: []string{"elasticsearch"}, programs: []string{"elasticsearch", "eswrapper"},
		Directory: "/usr/share/elasticsearch/data", options: []string{"-Epath.data", "path.data"},
	},
	{Product: "MongoDB", repositories: []string{"mongo"}, programs: []string{"mongod"}, Directory: "/data/db", options: []string{"--dbpath"}},
	{Product: "etcd", repositories: []string{"etcd"}},
	{Product: "Kafka", repositories: []string{"kafka", "cp-kafka"}},
	{Product: "NATS", repositories: []string{"nats"}},
	{Product: "RabbitMQ", repositories: []string{"rabbitmq"}},
}

// DatabaseOf returns what an image runs, whatever its registry and tag.
func DatabaseOf(image string) (_ Database, found bool) {
	image, _, _ = strings.Cut(image, "@")
	namespace, nameAndTag := path.Split(image)
	name, _, _ := strings.Cut(nameAndTag, ":")
	repository := "/" + namespace + name
	endsIn := func(ending string) bool { return strings.HasSuffix(repository, "/"+ending) }

	for _, known := range databases {
		if slices.ContainsFunc(known.repositories, endsIn) {
			return known, true
		}
	}
	return Database{}, false
}

func databaseOfProgram(name string) (_ Database, found bool) {
	for _, known := range databases {
		if slices.Contains(known.programs, name) {
			return known, true
		}
	}
	return Database{}, false
}

// DatabaseDirectory returns the database of a container's image, whatever its tag, and where it keeps its files. Both are "" for other images.
// The directory matters, because a database may also mount a folder of init scripts or dumps.
func DatabaseDirectory(container *swarm.ContainerSpec) (product, directory string) {
	known, _ := DatabaseOf(container.Image)
	if known.Directory == "" {
		return "", ""
	}
	return known.Product, known.directoryOf(container)
}

func (d Database) directoryOf(container *swarm.ContainerSpec) string {
	return cmp.Or(d.chosenDirectory(container), d.defaultDirectory(container))
}

// chosenDirectory returns the directory that the server's options or variables name, "" if they name none. A configuration file is not read.
func (d Database) chosenDirectory(container *swarm.ContainerSpec) string {
	// The same options mean something else to a client or a script, as in "pg_basebackup -D".
	if command := slices.Concat(container.Command, container.Args); roleOf(command) == RoleServer {
		for _, option := range d.options {
			if directory := resolvePath(container, optionValue(unwrap(command), option)); directory != "" {
				return directory
			}
		}
	}
	return d.directoryIn(container.Env)
}

// directoryIn returns the directory that an environment names, "" if it names none.
func (d Database) directoryIn(env []string) (directory string) {
	for _, entry := range env {
		if key, value, _ := strings.Cut(entry, "="); key == d.Variable && path.IsAbs(value) {
			directory = path.Clean(value)
		}
	}
	return directory
}

// defaultDirectory goes by the mounts, since a tag such as "latest" does not tell the version.
func (d Database) defaultDirectory(container *swarm.ContainerSpec) string {
	directory := d.Directory
	for _, m := range container.Mounts {
		target := path.Clean(m.Target)
		if target == d.Directory {
			return target
		}

		// The mount may be the directory or its parent.
		for _, candidate := range []string{target, path.Join(target, path.Base(d.versioned))} {
			if matches, _ := path.Match(d.versioned, candidate); matches {
				directory = candidate
			}
		}
	}
	return directory
}
