package stack

import (
	"cmp"
	"encoding"
	"net/netip"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

// networks also adds the service's networks to the stack.
func (c *converter) networks() (list []swarm.NetworkAttachmentConfig) {
	switch c.NetworkMode {
	case "":
	case network.NetworkHost, network.NetworkNone, network.NetworkBridge:
		return []swarm.NetworkAttachmentConfig{{Target: c.NetworkMode}}
	default:
		c.ignore("a task can have only host, none or bridge; it is on the stack's default network", "network_mode")
		c.stack.noteSharedNetwork(c.Name, c.NetworkMode)
		c.Networks = map[string]*types.ServiceNetworkConfig{"default": nil}
	}
	for key, settings := range c.Networks {
		n, own := c.stack.addNetwork(key, c.project.Networks[key]), orZero(settings)
		a := swarm.NetworkAttachmentConfig{Target: n.Name, Aliases: slices.Clone(own.Aliases), DriverOpts: own.DriverOpts}
		if container.NetworkMode(n.Name).IsUserDefined() {
			a.Aliases = append(a.Aliases, c.Name)
		}
		for _, name := range c.otherNames() {
			if !n.External && name != "" && !slices.Contains(a.Aliases, name) { // on a shared network it could take another stack's clients
				a.Aliases = append(a.Aliases, name)
			}
		}
		list = append(list, a)
	}
	slices.SortFunc(list, func(a, b swarm.NetworkAttachmentConfig) int { return cmp.Compare(a.Target, b.Target) })
	return list
}

// otherNames are those by which the project's other services reach this one under docker compose.
func (c *converter) otherNames() []string {
	names := []string{c.ContainerName}
	for _, other := range c.project.Services {
		for _, link := range other.Links {
			if alias, ok := strings.CutPrefix(link, c.Name+":"); ok {
				names = append(names, alias)
			}
		}
	}
	slices.Sort(names)
	return names
}

func (s *Stack) addNetwork(key string, from types.NetworkConfig) Network {
	if n, ok := s.Networks[key]; ok {
		return n
	}
	o := client.NetworkCreateOptions{
		Driver: from.Driver, Options: from.DriverOpts, Internal: from.Internal, Attachable: from.Attachable, Labels: s.labels(from.Labels),
		EnableIPv4: from.EnableIPv4, EnableIPv6: from.EnableIPv6,
	}
	if o.Driver == network.NetworkBridge {
		s.ignoreHarmless("driver: bridge", "a bridge ends at its node; the network is an overlay", "networks", key, "driver")
		o.Driver = ""
	}
	if o.Driver == "" && !from.External {
		s.dropBridgeOptions(key, &o)
	}
	var err error
	if o.IPAM, err = ipam(from.Ipam); err != nil {
		s.refuse(err.Error(), "networks", key, "ipam")
	}
	s.Networks[key] = Network{cmp.Or(from.Name, s.Name+"_"+key), bool(from.External), o}
	return s.Networks[key]
}

func ipam(from types.IPAMConfig) (to *network.IPAM, err error) {
	if from.Driver == "" && len(from.Config)+len(from.Options) == 0 {
		return nil, nil
	}
	parse := func(into encoding.TextUnmarshaler, text string) { err = cmp.Or(err, into.UnmarshalText([]byte(text))) }
	to = &network.IPAM{Driver: from.Driver, Options: from.Options}
	for _, pool := range from.Config {
		c := network.IPAMConfig{AuxAddress: map[string]netip.Addr{}}
		parse(&c.Subnet, pool.Subnet)
		parse(&c.IPRange, pool.IPRange)
		parse(&c.Gateway, pool.Gateway)
		for name, text := range pool.AuxiliaryAddresses {
			var a netip.Addr
			parse(&a, text)
			c.AuxAddress[name] = a
		}
		to.Config = append(to.Config, c)
	}
	return to, err
}

func (c *converter) dns() *swarm.DNSConfig {
	if len(c.DNS)+len(c.DNSSearch)+len(c.DNSOpts) == 0 {
		return nil
	}
	d := &swarm.DNSConfig{Search: c.DNSSearch, Options: c.DNSOpts}
	for _, text := range c.DNS {
		if a, err := netip.ParseAddr(text); err == nil {
			d.Nameservers = append(d.Nameservers, a)
		} else {
			c.ignore(text+" is no IP address", "dns")
		}
	}
	return d
}
