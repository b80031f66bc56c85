package stack

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	docker "github.com/docker/cli/cli/compose/types"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/api/knownport"
	"skein/manager/api/project"
)

// addPorts publishes the service's ports on their host addresses.
func (c *converter) addPorts(spec *swarm.ServiceSpec) {
	if len(c.Ports) > 0 && (c.NetworkMode == network.NetworkHost || c.NetworkMode == network.NetworkNone) {
		c.ignore("network_mode "+c.NetworkMode+" publishes no ports", "ports")
		return
	}
	var list []swarm.PortConfig
	addrs := map[string][]netip.Addr{}
	hasAddress, isPublic := map[string]bool{}, map[string]bool{}
	for _, p := range c.Ports {
		a, err := hostaddr.Parse(p.HostIP)
		if err != nil {
			c.ignore(fmt.Sprintf("port %d is not published: %v", p.Target, err), "ports")
			continue
		}
		ports, err := portConfigs(p)
		if err != nil {
			c.refuse(err.Error(), "ports")
		}
		for _, port := range ports {
			key := hostaddr.Key(port)
			list = append(list, port)
			addrs[key] = append(addrs[key], a)
			hasAddress[key] = hasAddress[key] || p.HostIP != ""
			isPublic[key] = isPublic[key] || p.HostIP != "" && !a.IsValid()
		}
	}
	slices.SortFunc(list, swarm.PortConfig.Compare)
	spec.EndpointSpec.Ports = slices.Compact(list)
	c.notePublicOnPurpose(spec, isPublic)

	// A label that the files write themselves stays unless ports names an address too.
	maps.DeleteFunc(addrs, func(key string, _ []netip.Addr) bool { return !hasAddress[key] })

	// Compose appends the ports of an override. So "127.0.0.1:5432:5432" there stands beside the first file's "5432:5432", and must close it.
	for _, port := range knownport.PrivateOf(spec) {
		if key := hostaddr.Key(port.PortConfig); hasAddress[key] && !isPublic[key] {
			addrs[key] = slices.DeleteFunc(addrs[key], isAllAddresses)
		}
	}
	hostaddr.Set(spec, addrs)
}

// notePublicOnPurpose keeps for the gate what the spec cannot say. A label would turn the unchanged file of an upgraded stack into a change.
func (c *converter) notePublicOnPurpose(spec *swarm.ServiceSpec, isPublic map[string]bool) {
	var ports []swarm.PortConfig
	for _, port := range spec.EndpointSpec.Ports {
		if isPublic[hostaddr.Key(port)] {
			ports = append(ports, port)
		}
	}
	if len(ports) == 0 {
		return
	}

	if c.stack.publicOnPurpose == nil {
		c.stack.publicOnPurpose = map[string]project.PortRanges{}
	}
	c.stack.publicOnPurpose[spec.Name] = project.RangesOf(ports)
}

func isAllAddresses(a netip.Addr) bool { return !a.IsValid() }

// portConfigs has an entry for each port of a published range.
func portConfigs(p types.ServicePortConfig) (list []swarm.PortConfig, _ error) {
	published, err := network.ParsePortRange(cmp.Or(p.Published, "0"))
	if err != nil {
		return nil, err
	}
	for port := range published.All() {
		list = append(list, swarm.PortConfig{
			Name: p.Name, Protocol: network.IPProtocol(p.Protocol), TargetPort: p.Target, PublishedPort: uint32(port.Num()), PublishMode: swarm.PortConfigPublishMode(p.Mode),
		})
	}
	return list, nil
}

// addDockerAddresses reads the host addresses that Docker's loader drops. It takes them in the short form of a port only, and has
// reported what is wrong with one.
func (s *Source) addDockerAddresses(stack *Stack, files []docker.ConfigFile) {
	env, _ := s.environment(false)
	for name, spec := range stack.Services {
		addrs := map[string][]netip.Addr{}
		for _, f := range files {
			service := object(object(f.Config["services"])[name])
			entries, _ := service["ports"].([]any)
			for _, entry := range entries {
				text, _ := entry.(string)
				text, _ = template.SubstituteWithOptions(text, env.Resolve, template.WithoutLogging)
				parsed, _ := types.ParsePortConfig(text)
				for _, p := range parsed {
					a, err := hostaddr.Parse(p.HostIP)
					ports, _ := portConfigs(p)
					for _, port := range ports {
						if p.HostIP != "" && err == nil {
							addrs[hostaddr.Key(port)] = append(addrs[hostaddr.Key(port)], a)
						}
					}
				}
			}
		}

		// One file may have "0.0.0.0" and another an address, of which Docker's loader has kept one entry. The address counts then.
		for key, list := range addrs {
			if slices.ContainsFunc(list, netip.Addr.IsValid) {
				addrs[key] = slices.DeleteFunc(list, isAllAddresses)
			}
		}
		hostaddr.Set(spec, addrs)
		for _, key := range hostaddr.Unused(spec) {
			if addrs[key] != nil { // a later file has replaced the port
				delete(spec.Labels, key)
			}
		}
	}
}
