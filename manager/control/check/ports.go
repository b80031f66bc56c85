package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/dispatcher"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// meshPorts are the ports that a spec publishes on every node.
func meshPorts(spec *swarm.ServiceSpec) []swarm.PortConfig {
	if spec == nil || spec.EndpointSpec == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(spec.EndpointSpec.Ports), func(p swarm.PortConfig) bool { return p.PublishMode == swarm.PortConfigPublishModeHost })
}

// NewPorts are those that the service has not got yet.
func NewPorts(spec *swarm.ServiceSpec, old *store.Service) []swarm.PortConfig {
	return slices.DeleteFunc(meshPorts(spec), func(p swarm.PortConfig) bool {
		return old != nil && p.PublishedPort != 0 && slices.ContainsFunc(old.Ports, func(o *api.PortConfig) bool {
			return o.Mode != "host" && o.Published == p.PublishedPort && o.Protocol == protocolOf(p)
		})
	})
}

// Ports refuses ports that others have, and tells Apply which ones not to choose. A rollback has no spec here: its ports were the
// service's before.
func Ports(tx store.ReadTx, rec *api.ServiceRecord, spec *swarm.ServiceSpec, old *store.Service, hosts []dispatcher.NodeFacts) error {
	if err := checkAddresses(spec); err != nil {
		return err
	}
	added := NewPorts(spec, old)
	rec.Avoid = avoided(added, hosts)
	if len(added) == 0 {
		return nil
	}
	if err := checkTunnelPorts(tx.Cluster(), spec.Name, added); err != nil {
		return err
	}
	return checkPorts(spec.Name, added, hosts)
}

// checkTunnelPorts refuses the ports on which nodes exchange the packets of containers, whether any node uses them by now or not.
func checkTunnelPorts(c *store.Cluster, name string, ports []swarm.PortConfig) error {
	for _, p := range ports {
		if n := p.PublishedPort; protocolOf(p) == "udp" && n != 0 && (n == c.GetDataPort() || n == api.CryptPort || n == api.CryptPort+1) {
			return errkind.Conflict("service %s: port %d/udp is one on which nodes exchange the packets of their containers: publish another port", name, n)
		}
	}
	return nil
}

func protocolOf(p swarm.PortConfig) string {
	return cmp.Or(string(p.Protocol), "tcp")
}

// checkPorts refuses ports that somebody else has on some node: the mesh would take them from him.
func checkPorts(name string, ports []swarm.PortConfig, hosts []dispatcher.NodeFacts) error {
	for _, p := range ports {
		if p.PublishedPort == 0 {
			continue
		}
		for _, f := range hosts {
			if u := holder(f, protocolOf(p), p.PublishedPort); u != nil {
				return errkind.Conflict("service %s: port %d/%s is already in use on node %s by %s: publish another port, or end that first",
					name, p.PublishedPort, protocolOf(p), f.Hostname, holderText(u))
			}
		}
	}
	return nil
}

func holder(f dispatcher.NodeFacts, protocol string, port uint32) *api.FactPort {
	i := slices.IndexFunc(f.Ports, func(u *api.FactPort) bool { return u.Port == port && u.Protocol == protocol })
	if i < 0 {
		return nil
	}
	return f.Ports[i]
}

func holderText(u *api.FactPort) string {
	if u.Pid == 0 {
		return u.Holder
	}
	return fmt.Sprintf("%s (pid %d)", u.Holder, u.Pid)
}

// The range that ports are chosen from.
const firstChosen, lastChosen = 30000, 32767

// avoided are the ports that are not to be chosen for a spec that leaves the choice.
func avoided(ports []swarm.PortConfig, hosts []dispatcher.NodeFacts) []*api.PortConfig {
	if !slices.ContainsFunc(ports, func(p swarm.PortConfig) bool { return p.PublishedPort == 0 }) {
		return nil
	}
	seen := map[string]bool{}
	var out []*api.PortConfig
	for _, f := range hosts {
		for _, u := range f.Ports {
			if key := fmt.Sprint(u.Protocol, u.Port); u.Port >= firstChosen && u.Port <= lastChosen && !seen[key] {
				seen[key] = true
				out = append(out, &api.PortConfig{Protocol: u.Protocol, Published: u.Port})
			}
		}
	}
	return out
}
