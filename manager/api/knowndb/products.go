package knowndb

// Redis is the name of the product that has rules of its own, since it may be a cache or keep data.
const Redis = "Redis"

// NATS is the name of the broker that may have plain replicas, as long as it has no volume.
const NATS = "NATS"

// products is the table. It leaves out the ports that web apps use too, such as ClickHouse's 8123 (Home Assistant) and MinIO's 9000.
//
// A Directory brings the rule of one server for a directory, which refuses plain replicas. So databases whose replicas find each other
// by themselves, such as Cassandra, have none. Brokers are refused those by their Kind.
var products = []Product{
	{
		Name: "PostgreSQL", Kind: Database, Dumps: postgresDumps,
		Layouts: []Layout{
			{
				Repositories: []string{"postgres", "postgis", "pgvector", "timescaledb"},
				Directory:    "/var/lib/postgresql/data", VersionedDirectory: "/var/lib/postgresql/[1-9][0-9]/docker", DirectoryVariable: "PGDATA",
			},
			{Repositories: []string{"timescaledb-ha"}, Directory: "/home/postgres/pgdata/data", DirectoryVariable: "PGDATA"},
			{
				Repositories: append(bitnami("postgresql", "postgresql-repmgr"), "postgresql"), // The last is a mirror's name for it.
				Directory:    "/bitnami/postgresql/data", DirectoryVariable: "POSTGRESQL_DATA_DIR",
				OwnLogin: &Login{ // Its local socket asks for the password, so there is no command.
					User:         Setting{Variables: []string{"POSTGRESQL_USERNAME", "POSTGRESQL_USER", "POSTGRES_USER"}, Default: "postgres"},
					Database:     Setting{Variables: []string{"POSTGRESQL_DATABASE", "POSTGRES_DB"}},
					Password:     Setting{Variables: []string{"POSTGRESQL_PASSWORD", "POSTGRES_PASSWORD"}},
					RootPassword: Setting{Variables: []string{"POSTGRESQL_POSTGRES_PASSWORD"}},
					Trial:        postgresTrial,
				},
			},
		},
		Programs:         []string{"postgres"},
		Clients:          []string{"psql", "pg_dump", "pg_dumpall", "pg_restore", "pg_basebackup", "pg_receivewal", "pg_isready"},
		DirectoryOptions: []string{"data_directory", "-cdata_directory", "--data_directory", "--data-directory", "-D"},
		RunsInitScripts:  true,
		PrivatePorts:     []uint32{5432},
		Schemes:          []string{"postg"},
		VariablePrefixes: []string{"POSTGRES_", "POSTGRESQL_"},
		Login: Login{
			User:     Setting{Variables: []string{"POSTGRES_USER"}, Default: "postgres"},
			Database: Setting{Variables: []string{"POSTGRES_DB"}},
			Password: Setting{Variables: []string{"POSTGRES_PASSWORD"}},
			Reset:    ResetByPsql,
			Trial:    postgresTrial,

			DatabaseDefaultsToUser: true,
		},
	},
	{
		Name: "MySQL", Kind: Database, Dumps: mysqlDumps,
		Layouts: []Layout{
			{Repositories: []string{"mysql", "mariadb"}, Directory: "/var/lib/mysql"},
			{Repositories: bitnami("mysql"), Directory: "/bitnami/mysql/data"},
			{Repositories: bitnami("mariadb", "mariadb-galera"), Directory: "/bitnami/mariadb/data"},
		},
		Programs:         []string{"mysqld", "mariadbd"},
		Clients:          []string{"mysql", "mysqldump", "mysqladmin", "mariadb", "mariadb-dump", "mariadb-admin", "mariadb-backup", "mariabackup"},
		DirectoryOptions: []string{"--datadir"},
		RunsInitScripts:  true,
		PrivatePorts:     []uint32{3306, 33060},
		Schemes:          []string{"mysql", "mariadb"},
		VariablePrefixes: []string{"MYSQL_", "MARIADB_"},
		Login: Login{
			User:         Setting{Variables: []string{"MARIADB_USER", "MYSQL_USER"}},
			Database:     Setting{Variables: []string{"MARIADB_DATABASE", "MYSQL_DATABASE"}},
			Password:     Setting{Variables: []string{"MARIADB_PASSWORD", "MYSQL_PASSWORD"}},
			RootPassword: Setting{Variables: []string{"MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD"}},
			Reset:        ResetByMySQL,
			Trial:        mysqlTrial,
		},
	},
	{
		Name: "SQL Server", Kind: Database,
		Layouts:          []Layout{{Repositories: []string{"mssql/server"}, Directory: "/var/opt/mssql/data"}},
		Programs:         []string{"sqlservr"},
		Clients:          []string{"sqlcmd"},
		PrivatePorts:     []uint32{1433},
		Schemes:          []string{"sqlserver"},
		VariablePrefixes: []string{"MSSQL_"},
		Login:            Login{RootPassword: Setting{Variables: []string{"MSSQL_SA_PASSWORD", "SA_PASSWORD"}}},
	},
	{
		Name: "MongoDB", Kind: Database, Dumps: mongoDumps,
		Layouts: []Layout{
			{Repositories: []string{"mongo"}, Directory: "/data/db"},
			{
				Repositories: []string{"mongodb-community-server", "mongodb-enterprise-server"},
				Directory:    "/data/db",
				OwnLogin: &Login{
					User:     Setting{Variables: []string{"MONGODB_INITDB_ROOT_USERNAME", "MONGO_INITDB_ROOT_USERNAME"}},
					Database: Setting{Variables: []string{"MONGODB_INITDB_DATABASE", "MONGO_INITDB_DATABASE"}},
					Password: Setting{Variables: []string{"MONGODB_INITDB_ROOT_PASSWORD", "MONGO_INITDB_ROOT_PASSWORD"}},
					Trial:    mongoTrial,
				},
			},
			{Repositories: bitnami("mongodb"), Directory: "/bitnami/mongodb/data", OwnLogin: &bitnamiMongoLogin},
			// This image also runs the router mongos, which has no data and may have plain replicas. So it gets no Directory.
			{Repositories: bitnami("mongodb-sharded"), OwnLogin: &bitnamiMongoLogin},
		},
		Programs:         []string{"mongod"},
		Clients:          []string{"mongo", "mongosh", "mongos", "mongodump", "mongorestore", "mongoexport", "mongoimport"},
		DirectoryOptions: []string{"--dbpath"},
		RunsInitScripts:  true,
		PrivatePorts:     []uint32{27017},
		Schemes:          []string{"mongodb"},
		VariablePrefixes: []string{"MONGO_", "MONGODB_"},
		Login: Login{
			User:     Setting{Variables: []string{"MONGO_INITDB_ROOT_USERNAME"}},
			Database: Setting{Variables: []string{"MONGO_INITDB_DATABASE"}},
			Password: Setting{Variables: []string{"MONGO_INITDB_ROOT_PASSWORD"}},
			Trial:    mongoTrial,
		},
	},
	{
		Name: "ClickHouse", Kind: Database,
		Layouts: []Layout{
			{Repositories: []string{"clickhouse", "clickhouse-server"}, Directory: "/var/lib/clickhouse"},
			{Repositories: bitnami("clickhouse"), Directory: "/bitnami/clickhouse/data"},
		},
		Programs:         []string{"clickhouse-server"},
		Clients:          []string{"clickhouse-client"},
		Schemes:          []string{"clickhouse"},
		URLStems:         []string{"CLICKHOUSE"},
		VariablePrefixes: []string{"CLICKHOUSE_"},
	},
	{
		Name: "CouchDB", Kind: Database,
		Layouts: []Layout{
			{Repositories: []string{"couchdb"}, Directory: "/opt/couchdb/data"},
			{Repositories: bitnami("couchdb"), Directory: "/bitnami/couchdb/data"},
		},
		PrivatePorts:     []uint32{5984},
		VariablePrefixes: []string{"COUCHDB_"},
	},
	{
		Name: "Neo4j", Kind: Database,
		Layouts: []Layout{
			{Repositories: []string{"neo4j"}, Directory: "/data"},
			{Repositories: bitnami("neo4j"), Directory: "/bitnami/neo4j/data"},
		},
		Clients:      []string{"cypher-shell"},
		PrivatePorts: []uint32{7474, 7687},
	},
	{
		Name: "Oracle", Kind: Database,
		Layouts:      []Layout{{Repositories: []string{"oracle-free", "oracle-xe"}}},
		PrivatePorts: []uint32{1521},
	},
	{
		Name: "Cassandra", Kind: Database,
		Layouts:      []Layout{{Repositories: []string{"cassandra"}, DeclaresVolume: true}},
		PrivatePorts: []uint32{9042},
	},
	{
		Name: "CockroachDB", Kind: Database,
		Layouts:      []Layout{{Repositories: []string{"cockroach"}}},
		PrivatePorts: []uint32{26257},
	},
	{Name: "InfluxDB", Kind: Database, VariablePrefixes: []string{"DOCKER_INFLUXDB_"}},

	{
		Name: Redis, Kind: Cache,
		Layouts: []Layout{
			{Repositories: []string{"redis", "valkey"}, Directory: "/data"},
			{
				Repositories: bitnami("redis", "redis-cluster"),
				Directory:    "/bitnami/redis/data", DirectoryVariable: "REDIS_DATA_DIR", PersistsUnless: "REDIS_AOF_ENABLED",
			},
			{
				Repositories: bitnami("valkey", "valkey-cluster"),
				Directory:    "/bitnami/valkey/data", DirectoryVariable: "VALKEY_DATA_DIR", PersistsUnless: "VALKEY_AOF_ENABLED",
			},
		},
		Programs:         []string{"redis-server", "valkey-server"},
		Clients:          []string{"redis-cli", "redis-sentinel", "valkey-cli", "valkey-sentinel"},
		DirectoryOptions: []string{"--dir"},
		PrivatePorts:     []uint32{6379},
		Schemes:          []string{"redis", "valkey"},
		VariablePrefixes: []string{"REDIS_", "VALKEY_"},
	},
	{Name: "Memcached", Kind: Cache, PrivatePorts: []uint32{11211}},

	{
		Name: "Elasticsearch", Kind: Store,
		Layouts: []Layout{
			{Repositories: []string{"elasticsearch"}, Directory: "/usr/share/elasticsearch/data"},
			{Repositories: bitnami("elasticsearch"), Directory: "/bitnami/elasticsearch/data"},
		},
		Programs:         []string{"elasticsearch", "eswrapper"},
		DirectoryOptions: []string{"-Epath.data", "path.data"},
		PrivatePorts:     []uint32{9200, 9300},
		URLStems:         []string{"ELASTICSEARCH"},
		VariablePrefixes: []string{"ELASTIC_"},
	},
	{
		Name: "OpenSearch", Kind: Store,
		Layouts: []Layout{
			{Repositories: []string{"opensearch"}, Directory: "/usr/share/opensearch/data"},
			{Repositories: bitnami("opensearch"), Directory: "/bitnami/opensearch/data"},
		},
		Programs:         []string{"opensearch"},
		DirectoryOptions: []string{"-Epath.data", "path.data"},
		URLStems:         []string{"OPENSEARCH"},
	},
	{
		Name: "Meilisearch", Kind: Store,
		Layouts:          []Layout{{Repositories: []string{"meilisearch"}, Directory: "/meili_data/data.ms", DirectoryVariable: "MEILI_DB_PATH"}},
		Programs:         []string{"meilisearch"},
		DirectoryOptions: []string{"--db-path"},
		PrivatePorts:     []uint32{7700},
		VariablePrefixes: []string{"MEILI_"},
	},
	{
		Name: "Qdrant", Kind: Store,
		Layouts: []Layout{
			{Repositories: []string{"qdrant"}, Directory: "/qdrant/storage", DirectoryVariable: "QDRANT__STORAGE__STORAGE_PATH"},
		},
		Programs:     []string{"qdrant"},
		PrivatePorts: []uint32{6333, 6334},
	},
	{Name: "etcd", Kind: Store, Layouts: []Layout{{Repositories: []string{"etcd"}}}, PrivatePorts: []uint32{2379}},
	{
		Name: "ZooKeeper", Kind: Store,
		Layouts:      []Layout{{Repositories: []string{"zookeeper", "cp-zookeeper"}, DeclaresVolume: true}},
		PrivatePorts: []uint32{2181},
	},
	{Name: "Typesense", Kind: Store, VariablePrefixes: []string{"TYPESENSE_"}},
	{Name: "MinIO", Kind: Store, VariablePrefixes: []string{"MINIO_"}},

	{
		Name: "RabbitMQ", Kind: Broker,
		Layouts:          []Layout{{Repositories: []string{"rabbitmq"}, DeclaresVolume: true}},
		PrivatePorts:     []uint32{5671, 5672, 15671, 15672},
		Schemes:          []string{"amqp"},
		VariablePrefixes: []string{"RABBITMQ_"},
		Login: Login{
			User:     Setting{Variables: []string{"RABBITMQ_DEFAULT_USER"}, Default: "guest"},
			Database: Setting{Variables: []string{"RABBITMQ_DEFAULT_VHOST"}, Default: "/"},
			Password: Setting{Variables: []string{"RABBITMQ_DEFAULT_PASS"}, Default: "guest"},
			Trial:    rabbitTrial,
		},
	},
	{
		Name: "Kafka", Kind: Broker,
		Layouts:      []Layout{{Repositories: []string{"kafka", "cp-kafka"}, DeclaresVolume: true}},
		PrivatePorts: []uint32{9092, 29092},
		Schemes:      []string{"kafka"},
	},
	{
		Name: NATS, Kind: Broker,
		Layouts:      []Layout{{Repositories: []string{"nats"}}},
		PrivatePorts: []uint32{4222, 8222},
		Schemes:      []string{"nats"},
	},
	{
		Name: "Pulsar", Kind: Broker,
		Layouts:      []Layout{{Repositories: []string{"pulsar", "pulsar-all"}}},
		PrivatePorts: []uint32{6650},
	},
	{
		Name: "ActiveMQ", Kind: Broker,
		Layouts:      []Layout{{Repositories: []string{"activemq-classic", "activemq-artemis"}}},
		PrivatePorts: []uint32{8161, 61616},
	},
	{Name: "Beanstalkd", Kind: Broker, PrivatePorts: []uint32{11300}},
	{Name: "MQTT", Kind: Broker, PublicPorts: []uint32{1883, 8883}, Schemes: []string{"mqtt"}}, // Devices connect from anywhere.
	{Name: "SMTP", Kind: Broker, Schemes: []string{"smtp"}},

	{Name: "PgBouncer", Kind: Tool, PrivatePorts: []uint32{6432}},
	{Name: "Redis Sentinel", Kind: Tool, PrivatePorts: []uint32{26379}},
	{Name: "Mailpit", Kind: Tool, PrivatePorts: []uint32{8025}}, // Its page shows all mail.
}

var bitnamiMongoLogin = Login{
	User:         Setting{Variables: []string{"MONGODB_USERNAME"}},
	Database:     Setting{Variables: []string{"MONGODB_DATABASE"}},
	Password:     Setting{Variables: []string{"MONGODB_PASSWORD"}},
	RootPassword: Setting{Variables: []string{"MONGODB_ROOT_PASSWORD"}},
}

// bitnami returns the repositories of some of Bitnami's images. It publishes each under several names.
func bitnami(names ...string) (repositories []string) {
	for _, name := range names {
		repositories = append(repositories, "bitnami/"+name, "bitnamilegacy/"+name, "bitnamisecure/"+name)
	}
	return repositories
}
