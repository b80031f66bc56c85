// Package knownport tells from the number of a container's port what probably listens there.
// Plans use it to warn of exposed databases. "skein status" and the web UI use it to choose the address of an app.
package knownport

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/moby/moby/api/types/swarm"
)

// databases are published by many files that were written for a laptop.
var databases = map[uint32]string{
	1433: "SQL Server", 3306: "MySQL", 5432: "PostgreSQL", 6379: "Redis", 9200: "Elasticsearch", 11211: "Memcached", 27017: "MongoDB",
}

var brokers = []uint32{
	1883, 8883, // MQTT
	4222,              // NATS
	5671, 5672, 15672, // RabbitMQ and its management page
	9092, // Kafka
}

// Database returns the name of the database that usually has a port, or "".
func Database(port uint32) string { return databases[port] }

// Rank orders the addresses of an app. People most likely want to open the lowest.
type Rank int

// The ranks. Other is zero, so that a table need not list it.
const (
	Route Rank = iota - 3
	WebServer
	AppServer
	Other
	Backend // a database or a message broker
)

var ranks = rankPorts()

func rankPorts() map[string]Rank {
	table := map[string]Rank{}
	add := func(rank Rank, ports ...uint32) {
		for _, port := range ports {
			table[fmt.Sprintf("%d/tcp", port)] = rank
		}
	}

	add(WebServer, 80, 443)
	add(AppServer, 3000, 4000, 5000, 8000, 8080, 8443)
	add(Backend, brokers...)
	for port := range databases {
		add(Backend, port)
	}
	return table
}

// RankOf goes by the port in the container, because a database may be published under any number.
func RankOf(port swarm.PortConfig) Rank {
	return ranks[fmt.Sprintf("%d/%s", port.TargetPort, cmp.Or(port.Protocol, "tcp"))]
}

// Ranks returns the table of RankOf for the web UI, with keys such as "80/tcp".
func Ranks() map[string]Rank { return maps.Clone(ranks) }
