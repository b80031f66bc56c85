// Package webports writes the Compose override that moves services from the ports 80 and 443 to routes. The command line prints it when
// another service has such a port, and the managers when routes have it.
package webports

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/hostaddr"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/route"
)

// Is reports whether a published port is one that routes need.
func Is(p swarm.PortConfig) bool {
	return hasWebNumber(p) && cmp.Or(p.Protocol, network.TCP) == network.TCP
}

func hasWebNumber(p swarm.PortConfig) bool {
	return p.PublishedPort == route.HTTPPort || p.PublishedPort == route.HTTPSPort
}

// Override returns instructions, a blank line and a file for some services of one stack, each of which publishes such a port.
// The file has no comments and no spaces within a value, so it stays valid when its lines are wrapped for a narrow terminal.
func Override(specs ...*swarm.ServiceSpec) string {
	text := "Routes let apps share ports 80 and 443. Put this into compose.override.yaml, or into the last file of -f"
	if !project.ReadAsCompose(specs[0].Labels) {
		text += `, and use "skein deploy --reader compose"`
	}
	text += ". A route is your host name and the container's port for plain HTTP.\n\nservices:\n"

	for _, spec := range specs {
		name := strings.TrimPrefix(spec.Name, spec.Labels[api.StackLabel]+"_")
		text += "  " + printable.YAMLName(name) + ":\n"
		text += otherPorts(spec)
		if len(route.LenientOf(spec.Labels)) == 0 {
			host := strings.ToLower(strings.ReplaceAll(spec.Name, "_", "-")) + ".example.com"
			text += fmt.Sprintf("    routes: [\"%s:%d\"]\n", host, httpTarget(spec.EndpointSpec.Ports))
		}
	}
	return text
}

// httpTarget returns the container's port that most likely serves plain HTTP.
func httpTarget(ports []swarm.PortConfig) uint32 {
	target := uint32(route.HTTPPort)
	for _, p := range ports {
		servesTLS := p.TargetPort == route.HTTPSPort || p.TargetPort == 8443
		switch {
		case Is(p) && p.PublishedPort == route.HTTPPort:
			return p.TargetPort
		case Is(p) && !servesTLS:
			target = p.TargetPort
		}
	}
	return target
}

// otherPorts returns the key ports with those that stay published. 443/udp goes too: it is HTTP/3 of the same site.
func otherPorts(spec *swarm.ServiceSpec) string {
	ports := slices.DeleteFunc(slices.Clone(spec.EndpointSpec.Ports), hasWebNumber)
	if len(ports) == 0 {
		return "    ports: !reset []\n"
	}

	text := "    ports: !override\n"
	for _, p := range ports {
		addresses := hostaddr.Of(spec.Labels, p)
		if addresses == nil {
			addresses = []string{spec.Labels[hostaddr.Key(p)]} // "" or hostaddr.Public
		}
		for _, address := range addresses {
			text += "      - " + portEntry(p, address) + "\n"
		}
	}
	return text
}

// portEntry spells a port as a Compose file does. The address is "" for all.
func portEntry(p swarm.PortConfig, address string) string {
	protocol := cmp.Or(p.Protocol, network.TCP)
	published := fmt.Sprint(p.PublishedPort)

	if p.PublishMode == swarm.PortConfigPublishModeHost { // Only the long form has a mode.
		fields := fmt.Sprintf("mode: host, target: %d, published: %q, protocol: %s", p.TargetPort, published, protocol)
		if address != "" {
			fields += fmt.Sprintf(", host_ip: %q", address)
		}
		return "{" + fields + "}"
	}

	if address != "" {
		published = net.JoinHostPort(address, published)
	}
	return fmt.Sprintf(`"%s:%d/%s"`, published, p.TargetPort, protocol)
}
