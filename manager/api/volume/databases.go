package volume

import (
	"path"
	"slices"
	"strings"
)

// Database is a database or a message broker that Skein recognizes by the name of its image.
type Database struct {
	Product string
	// Directory is where the usual image keeps its files, "" if Skein does not know.
	Directory string
	// Variable is the environment variable that names another directory.
	Variable string

	repositories []string // how the name of the repository ends
}

var databases = []Database{
	{Product: "SQL Server", repositories: []string{"mssql/server"}, Directory: "/var/opt/mssql/data"},
	{Product: "MySQL", repositories: []string{"mysql", "mariadb"}, Directory: "/var/lib/mysql"},
	{Product: "PostgreSQL", repositories: []string{"postgres", "postgis", "pgvector", "timescaledb"}, Directory: "/var/lib/postgresql/data", Variable: "PGDATA"},
	{Product: "Redis", repositories: []string{"redis", "valkey"}, Directory: "/data"},
	{Product: "Elasticsearch", repositories: []string{"elasticsearch"}, Directory: "/usr/share/elasticsearch/data"},
	{Product: "MongoDB", repositories: []string{"mongo"}, Directory: "/data/db"},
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
