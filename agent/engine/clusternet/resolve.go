package clusternet

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"

	"skein/runtime/errkind"
)

// lookupWait bounds the question to the managers which network a name means.
const lookupWait = 10 * time.Second

// Find resolves a reference that no network of this node has as its name or id: a name, id or unique id prefix of a network of the
// cluster. Without one, or outside of a cluster, it is nil.
func (a *Attachments) Find(ctx context.Context, ref string) (*network.Inspect, error) {
	c := a.cluster
	if c == nil || !c.Member() || a.cfg.Local.Has(ref) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	n, err := c.NodeNetwork(ctx, ref)
	_, own := a.cfg.Local.Find(ref)
	switch {
	case cerrdefs.IsNotFound(err):
		return nil, nil
	case err != nil && own == nil:
		return nil, nil // by the beginning of its id
	case err != nil:
		return nil, err
	case n.Name != ref && n.ID != ref && !cerrdefs.IsNotFound(own):
		return nil, nil // likewise
	}
	return &n, nil
}

// ResolveEndpoint finds a cluster network and checks the requested settings. The name is empty if ref means a local network, or none.
func (a *Attachments) ResolveEndpoint(ref string, s *network.EndpointSettings) (string, *network.EndpointSettings, error) {
	n, err := a.Find(context.Background(), ref)
	if n == nil || err != nil {
		return "", nil, err
	}
	settings, err := CheckEndpoint(n, s)
	return n.Name, settings, err
}

// CheckEndpoint checks the settings requested for an endpoint on n and returns those to record.
func CheckEndpoint(n *network.Inspect, s *network.EndpointSettings) (*network.EndpointSettings, error) {
	switch {
	case n.Ingress || !n.Attachable:
		return nil, errkind.Denied("Could not attach to network %s: network %s not manually attachable", n.Name, n.Name)
	case len(s.MacAddress) > 0:
		return nil, errkind.NotBuilt("--mac-address on networks of the cluster is not supported by this version of skein")
	case len(s.Links) > 0:
		return nil, errkind.Invalid("legacy links are for networks of one node: use --network-alias on network %s", n.Name)
	}
	for name := range s.DriverOpts {
		if strings.HasPrefix(name, "com.docker.") { // others mean nothing to Docker either, and are kept
			return nil, errkind.NotBuilt("driver option %s of an endpoint on network %s is not supported by this version of skein", name, n.Name)
		}
	}
	if c := s.IPAMConfig; c != nil {
		if err := checkAddresses(n, c); err != nil {
			return nil, err
		}
	}
	return &network.EndpointSettings{NetworkID: n.ID, Aliases: s.Aliases, IPAMConfig: s.IPAMConfig, GwPriority: s.GwPriority, DriverOpts: s.DriverOpts}, nil
}

// checkAddresses refuses addresses outside the network. The managers decide at the start whether one is free.
func checkAddresses(n *network.Inspect, c *network.EndpointIPAMConfig) error {
	if len(c.LinkLocalIPs) > 0 {
		return errkind.NotBuilt("link-local addresses on networks of the cluster are not supported by this version of skein")
	}
	for _, a := range []netip.Addr{c.IPv4Address, c.IPv6Address} {
		family := func(p network.IPAMConfig) bool { return p.Subnet.Addr().Is4() == a.Is4() }
		if a.IsValid() && slices.ContainsFunc(n.IPAM.Config, family) && !slices.ContainsFunc(n.IPAM.Config, func(p network.IPAMConfig) bool { return p.Subnet.Contains(a) }) {
			return errkind.Invalid("invalid endpoint settings: no configured subnet or ip-range contain the IP address %s: network %s", a, n.Name)
		}
	}
	return nil
}
