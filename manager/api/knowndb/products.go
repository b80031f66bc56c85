package knowndb

// Redis is the name of the product that has rules of its own, since it may be a cache or keep data.
const Redis = "Redis"

// products is the table. It leaves out the ports that web apps use too, such as ClickHouse's 8123 (Home Assistant) and MinIO's 9000.
var products = []Product{
	{
		Name: "PostgreSQL", Kind: Database,
		Layouts: []Layout{
			{
				Repositories: []string{"postgres", "postgis", "pgvector", "timescaledb"},
				Directory:    "/var/lib/postgresql/data", VersionedDirectory: "/var/lib/postgresql/[1-9][0-9]/docker", DirectoryVariable: "PGDATA",
			},
		},
		Programs:         []string{"postgres"},
		Clients:          []string{"psql", "pg_dump", "pg_dumpall", "pg_restore", "pg_basebackup", "pg_receivewal", "pg_isready"},
		DirectoryOptions: []string{"data_directory", "-cdata_directory", "--data_directory", "--data-directory", "-D"},
		PrivatePorts:     []uint32{5432},
		Schemes:          []string{"postg"},
		VariablePrefixes: []string{"POSTGRES_", "POSTGRESQL_"},
		Login: Login{
			User:     Setting{Variables: []string{"POSTGRES_USER"}, Default: "postgres"},
			Database: Setting{Variables: []string{"POSTGRES_DB"}},
			Password: Setting{Variables: []string{"POSTGRES_PASSWORD"}},
			Reset:    ResetByPsql,
		},
	},
	{
		Name: "MySQL", Kind: Database,
		Layouts: []Layout{
			{Repositories: []string{"mysql", "mariadb"}, Directory: "/var/lib/mysql"},
		},
		Programs:         []string{"mysqld", "mariadbd"},
		Clients:          []string{"mysql", "mysqldump", "mysqladmin", "mariadb", "mariadb-dump", "mariadb-admin", "mariadb-backup", "mariabackup"},
		DirectoryOptions: []string{"--datadir"},
		PrivatePorts:     []uint32{3306},
		Schemes:          []string{"mysql", "mariadb"},
		VariablePrefixes: []string{"MYSQL_", "MARIADB_"},
		Login: Login{
			User:         Setting{Variables: []string{"MARIADB_USER", "MYSQL_USER"}},
			Database:     Setting{Variables: []string{"MARIADB_DATABASE", "MYSQL_DATABASE"}},
			Password:     Setting{Variables: []string{"MARIADB_PASSWORD", "MYSQL_PASSWORD"}},
			RootPassword: Setting{Variables: []string{"MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD"}},
			Reset:        ResetByMySQL,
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
		Name: "MongoDB", Kind: Database,
		Layouts: []Layout{
			{Repositories: []string{"mongo"}, Directory: "/data/db"},
		},
		Programs:         []string{"mongod"},
		Clients:          []string{"mongo", "mongosh", "mongos", "mongodump", "mongorestore", "mongoexport", "mongoimport"},
		DirectoryOptions: []string{"--dbpath"},
		PrivatePorts:     []uint32{27017},
		Schemes:          []string{"mongodb"},
		VariablePrefixes: []string{"MONGO_", "MONGODB_"},
		Login: Login{
			User:     Setting{Variables: []string{"MONGO_INITDB_ROOT_USERNAME"}},
			Database: Setting{Variables: []string{"MONGO_INITDB_DATABASE"}},
			Password: Setting{Variables: []string{"MONGO_INITDB_ROOT_PASSWORD"}},
		},
	},
	{
		Name: "ClickHouse", Kind: Database,
		Schemes:          []string{"clickhouse"},
		URLStems:         []string{"CLICKHOUSE"},
		VariablePrefixes: []string{"CLICKHOUSE_"},
	},
	{
		Name: "CouchDB", Kind: Database,
		PrivatePorts:     []uint32{5984},
		VariablePrefixes: []string{"COUCHDB_"},
	},
	{
		Name: "Neo4j", Kind: Database,
		PrivatePorts: []uint32{7474, 7687},
	},
	{Name: "Oracle", Kind: Database, PrivatePorts: []uint32{1521}},
	{Name: "Cassandra", Kind: Database, PrivatePorts: []uint32{9042}},
	{Name: "CockroachDB", Kind: Database, PrivatePorts: []uint32{26257}},
	{Name: "InfluxDB", Kind: Database, VariablePrefixes: []string{"DOCKER_INFLUXDB_"}},

	{
		Name: Redis, Kind: Cache,
		Layouts: []Layout{
			{Repositories: []string{"redis", "valkey"}, Directory: "/data"},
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
		},
		Programs:         []string{"elasticsearch", "eswrapper"},
		DirectoryOptions: []string{"-Epath.data", "path.data"},
		PrivatePorts:     []uint32{9200, 9300},
		URLStems:         []string{"ELASTICSEARCH"},
		VariablePrefixes: []string{"ELASTIC_"},
	},
	{
		Name: "OpenSearch", Kind: Store,
		URLStems: []string{"OPENSEARCH"},
	},
	{
		Name: "Meilisearch", Kind: Store,
		VariablePrefixes: []string{"MEILI_"},
	},
	{
		Name: "Qdrant", Kind: Store,
		PrivatePorts: []uint32{6333},
	},
	{Name: "etcd", Kind: Store, Layouts: []Layout{{Repositories: []string{"etcd"}}}, PrivatePorts: []uint32{2379}},
	{Name: "ZooKeeper", Kind: Store, PrivatePorts: []uint32{2181}},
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
		},
	},
	{
		Name: "Kafka", Kind: Broker,
		Layouts:      []Layout{{Repositories: []string{"kafka", "cp-kafka"}, DeclaresVolume: true}},
		PrivatePorts: []uint32{9092, 29092},
		Schemes:      []string{"kafka"},
	},
	{
		Name: "NATS", Kind: Broker,
		Layouts:      []Layout{{Repositories: []string{"nats"}}},
		PrivatePorts: []uint32{4222, 8222},
		Schemes:      []string{"nats"},
	},
	{Name: "Pulsar", Kind: Broker, PrivatePorts: []uint32{6650}},
	{Name: "ActiveMQ", Kind: Broker, PrivatePorts: []uint32{8161, 61616}},
	{Name: "Beanstalkd", Kind: Broker, PrivatePorts: []uint32{11300}},
	{Name: "MQTT", Kind: Broker, PublicPorts: []uint32{1883, 8883}, Schemes: []string{"mqtt"}}, // Devices connect from anywhere.
	{Name: "SMTP", Kind: Broker, Schemes: []string{"smtp"}},

	{Name: "PgBouncer", Kind: Tool, PrivatePorts: []uint32{6432}},
	{Name: "Redis Sentinel", Kind: Tool, PrivatePorts: []uint32{26379}},
}
