package stack

import (
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"
)

// checkHostPorts refuses a port in host mode that has no published number, since no node would open it. One that the service has
// already does not block its deploys.
func (c *cluster) checkHostPorts(s *Stack) {
	deployed := c.deployed(s.Name)

	for key, spec := range sorted(s.Services) {
		former := orZero(deployed[spec.Name].Spec.EndpointSpec).Ports

		for _, port := range spec.EndpointSpec.Ports {
			isSamePort := func(old swarm.PortConfig) bool { return lacksHostPort(old) && old.TargetPort == port.TargetPort }
			if !lacksHostPort(port) || slices.ContainsFunc(former, isSamePort) {
				continue
			}

			s.refuse(fmt.Sprintf(`port %d has mode: host, for which Skein chooses no free port: add "published", or remove "mode"`, port.TargetPort),
				"services", key, "ports")
		}
	}
}

func lacksHostPort(port swarm.PortConfig) bool {
	return port.PublishMode == swarm.PortConfigPublishModeHost && port.PublishedPort == 0
}
