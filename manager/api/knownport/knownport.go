// Package knownport tells from the number of a container's port what probably listens there.
// Deploys use it to keep databases private. "skein status" and the web UI use it to choose the address of an app.
package knownport

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
)

// private has the names of the products by their private TCP ports.
var private = privatePorts()

func privatePorts() map[uint32]string {
	names := map[uint32]string{}
	for product := range knowndb.All() {
		for _, port := range product.PrivatePorts {
			names[port] = product.Name
		}
	}
	return names
}

// newlyListed are the private ports that 0.16.0 took for public ones. One of them that is public already stays so, whereas a deploy
// that leaves any other public is refused. It takes a list, because a stored spec does not tell which release has written it.
var newlyListed = []uint32{6334, 7700, 8025, 33060}

// debuggers are private too, unless they are published as a web app is: some APIs listen on 5005. debugpy's 5678 is left
// out, because n8n uses it.
var debuggers = map[uint32]string{2345: "Go debugger", 5005: "Java debugger", 9222: "Chrome debugger", 9229: "Node.js debugger"}

// Private is a published port that leads to a well-known database, broker or debugger.
type Private struct {
	swarm.PortConfig
	Program string
}

// String names the port as a Compose file does, and its program.
func (p Private) String() string {
	if p.PublishedPort == 0 {
		return fmt.Sprintf("%d (%s)", p.TargetPort, p.Program)
	}
	return fmt.Sprintf("%d:%d (%s)", p.PublishedPort, p.TargetPort, p.Program)
}

// IsNewlyListed reports whether an earlier release took the port for a public one.
func (p Private) IsNewlyListed() bool { return slices.Contains(newlyListed, p.TargetPort) }

// PrivateOf returns the private ports of a spec, which may be nil, whatever their addresses. It goes by the port in the container.
func PrivateOf(spec *swarm.ServiceSpec) (found []Private) {
	if spec == nil || spec.EndpointSpec == nil {
		return nil
	}

	isPublished := func(target uint32) bool {
		return slices.ContainsFunc(spec.EndpointSpec.Ports, func(p swarm.PortConfig) bool { return isTCP(p) && p.TargetPort == target })
	}
	for _, port := range spec.EndpointSpec.Ports {
		program := privateProgram(port)
		if program == "" || !isTCP(port) {
			continue
		}

		// The range of a game or an FTP server may pass over a well-known number.
		isInsideRange := isPublished(port.TargetPort-1) && isPublished(port.TargetPort+1)
		if !isInsideRange {
			found = append(found, Private{PortConfig: port, Program: program})
		}
	}
	return found
}

// privateProgram returns "" for a port that is public.
func privateProgram(port swarm.PortConfig) string {
	published := RankOf(swarm.PortConfig{TargetPort: port.PublishedPort})
	if published == WebServer || published == AppServer {
		return private[port.TargetPort]
	}
	return cmp.Or(private[port.TargetPort], debuggers[port.TargetPort])
}

func isTCP(port swarm.PortConfig) bool { return cmp.Or(port.Protocol, "tcp") == "tcp" }

// Rank orders the addresses of an app. People most likely want to open the lowest.
type Rank int

// The ranks. Other is zero, so that a table need not list it.
const (
	Route Rank = iota - 3
	WebServer
	AppServer
	Other
	Backend // a database, a message broker or a debugger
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
	for product := range knowndb.All() {
		add(Backend, product.PrivatePorts...)
		add(Backend, product.PublicPorts...)
	}
	add(Backend, slices.Collect(maps.Keys(debuggers))...)
	return table
}

// RankOf goes by the port in the container, because a database may be published under any number.
func RankOf(port swarm.PortConfig) Rank {
	return ranks[fmt.Sprintf("%d/%s", port.TargetPort, cmp.Or(port.Protocol, "tcp"))]
}

// Ranks returns the table of RankOf for the web UI, with keys such as "80/tcp".
func Ranks() map[string]Rank { return maps.Clone(ranks) }
