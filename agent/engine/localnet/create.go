package localnet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// Create makes a network as a request says and returns its id.
func (n *Networks) Create(ctx context.Context, req network.CreateRequest) (string, error) {
	l, err := n.plannedNetwork(&req)
	if err != nil {
		return "", err
	}
	n.apply.Lock()
	defer n.apply.Unlock()
	var outside []netip.Prefix
	if l.lacksSubnet(req.IPAM) {
		outside = n.outsideRoutes()
	}
	if err := n.add(l, req.IPAM, outside); err != nil {
		return "", err
	}
	if l.ConfigOnly {
		return l.ID, nil
	}
	if err := n.cfg.Driver.AddBridge(l.bridge()); err != nil {
		err = errors.Join(err, n.drop(l.ID))
		if back := n.cfg.Driver.RemoveBridge(context.WithoutCancel(ctx), l.ID); back != nil {
			n.cfg.Log.Error("roll back a failed network creation", "network", l.Name, "err", back)
		}
		return "", fmt.Errorf("create network %s: %w", l.Name, err)
	}
	n.cfg.Changed(l, events.ActionCreate)
	return l.ID, nil
}

// lacksSubnet reports whether a subnet must be chosen for one of the network's families.
func (l *Network) lacksSubnet(ipam *network.IPAM) bool {
	given := func(six bool) bool {
		return ipam != nil && slices.ContainsFunc(ipam.Config, func(c network.IPAMConfig) bool { return c.Subnet.IsValid() && c.Subnet.Addr().Is6() == six })
	}
	return ipam != nil && slices.ContainsFunc(ipam.Config, onlySize) || !l.NoIPv4 && !given(false) || l.IPv6 && !given(true)
}

// Remove deletes a network that a user made and no container uses.
func (n *Networks) Remove(ctx context.Context, ref string) error {
	l, err := n.Find(ref)
	if err != nil {
		return err
	}
	if l.Name == DefaultBridge || !l.ConfigOnly && l.Driver != DriverBridge && !l.hasParent() {
		return errkind.Denied("%s is a pre-defined network and cannot be removed", l.Name)
	}
	n.apply.Lock()
	defer n.apply.Unlock()
	if err := n.drop(l.ID); err != nil || l.ConfigOnly {
		return err
	}
	if err := n.cfg.Driver.RemoveBridge(ctx, l.ID); err != nil {
		return fmt.Errorf("remove network %s: %w", l.Name, err)
	}
	n.cfg.Changed(l, events.ActionDestroy)
	return nil
}

// plannedNetwork checks a request; what it takes from a configuration is put into the request, too.
func (n *Networks) plannedNetwork(req *network.CreateRequest) (*Network, error) {
	switch {
	case req.Name == "" || req.Name == "default":
		return nil, errkind.Invalid("network name %q is not allowed", req.Name)
	case req.Name == DefaultBridge || req.Name == "host" || req.Name == "none":
		return nil, errkind.Denied("operation is not permitted on predefined %s network", req.Name)
	case req.Ingress:
		return nil, errkind.Invalid("an ingress network must be a cluster network: create it with driver overlay")
	}
	l := &Network{ID: record.NewID(), Name: req.Name, Driver: req.Driver, Created: time.Now().UTC(), Labels: req.Labels, Attachable: req.Attachable, ConfigOnly: req.ConfigOnly}
	l.Driver = cmp.Or(l.Driver, DriverBridge)
	if err := checkDriver(l.Driver); err != nil {
		return nil, err
	}
	if err := n.inheritConfig(l, req); err != nil {
		return nil, err
	}
	l.Internal, l.Options = req.Internal, req.Options
	return l, l.complete(req)
}

func checkDriver(name string) error {
	switch name {
	case DriverBridge, DriverMacvlan, DriverIPvlan:
		return nil
	case DriverHost, DriverNull:
		return errkind.Denied("only one instance of %q network is allowed", name)
	}
	return errkind.NotFound("could not find a network driver %q: skein has bridge, macvlan and ipvlan for one node and overlay for a cluster, and no plugins", name)
}

// inheritConfig takes the settings of a configuration network.
func (n *Networks) inheritConfig(l *Network, req *network.CreateRequest) error {
	if req.ConfigFrom == nil || req.ConfigFrom.Network == "" {
		return nil
	}
	if req.ConfigOnly {
		return errkind.Denied("a configuration network cannot depend on another configuration network")
	}
	if len(req.Options) > 0 || req.IPAM != nil && len(req.IPAM.Config) > 0 || req.EnableIPv6 != nil && *req.EnableIPv6 || req.Internal {
		return errkind.Denied("user specified configurations are not supported if the network depends on a configuration network")
	}
	c, err := n.Find(req.ConfigFrom.Network)
	if err != nil || !c.ConfigOnly {
		return errkind.NotFound("configuration network %q does not exist", req.ConfigFrom.Network)
	}
	l.ConfigFrom = c.Name
	req.Options, req.Internal, req.EnableIPv4, req.EnableIPv6 = c.Options, c.Internal, new(!c.NoIPv4), &c.IPv6
	req.IPAM = &network.IPAM{}
	for _, p := range c.Pools {
		req.IPAM.Config = append(req.IPAM.Config, network.IPAMConfig{Subnet: p.Subnet, IPRange: p.Range, Gateway: p.Gateway, AuxAddress: p.Aux})
	}
	if len(l.Labels) == 0 {
		l.Labels = c.Labels
	}
	return nil
}

// complete reads options and IPAM settings into the network.
func (l *Network) complete(req *network.CreateRequest) error {
	driver := l.Driver
	if l.ConfigOnly && req.Driver == "" && (l.Options[optParent] != "" || l.Options[optMode] != "") {
		driver = DriverMacvlan // for whom the settings are is said by the network that takes them
	}
	if l.ConfigOnly && (l.Options[optIPvlanMode] != "" || l.Options[optIPvlanFlag] != "") {
		driver = DriverIPvlan
	}
	o, err := parseOptions(driver, l.Options)
	if err != nil {
		return err
	}
	on := func(asked, option *bool, otherwise bool) bool {
		switch {
		case asked != nil:
			return *asked
		case option != nil:
			return *option
		}
		return otherwise
	}
	l.NoIPv4, l.IPv6 = !on(req.EnableIPv4, o.enable4, true), on(req.EnableIPv6, o.enable6, false)
	if l.NoIPv4 && !l.IPv6 {
		return errkind.Invalid("IPv4 or IPv6 must be enabled")
	}
	if (o.isolated4 || o.isolated6) && !l.Internal {
		return errkind.Invalid("gateway mode 'isolated' can only be used for an internal network")
	}
	if i := req.IPAM; i != nil {
		if i.Driver != "" && i.Driver != "default" || len(i.Options) > 0 {
			return errkind.NotBuilt("IPAM driver %q and its options are not supported by this version of skein", i.Driver)
		}
		if err := checkPools(i.Config, l.IPv6); err != nil {
			return err
		}
	}
	switch {
	case l.ConfigOnly:
		l.Driver = DriverNull
	case l.hasParent():
		if l.Device = o.parent; o.parent == "" { // nothing leaves it
			l.Device, l.Internal = "dm-"+l.ID[:12], true
		}
	default:
		l.Device = cmp.Or(o.bridge.Name, "br-"+l.ID[:12])
	}
	return nil
}

func (n *Networks) add(l *Network, ipam *network.IPAM, outside []netip.Prefix) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, o := range n.byID {
		switch {
		case o.Name == l.Name:
			return errkind.Conflict("network with name %s already exists", l.Name)
		case l.Device == "" || o.Device != l.Device:
		case l.sharesParent(o):
		case l.hasParent() && o.hasParent():
			return errkind.Denied("network %s is already using parent interface %s: only macvlan networks without passthru share one, or ipvlan networks of one mode",
				o.Name, l.Device)
		default:
			return errkind.Denied("cannot create network %s (%s): conflicts with network %s (%s): networks have same bridge name", l.ID, l.Device, o.ID, o.Device)
		}
	}
	var configs []network.IPAMConfig
	if ipam != nil {
		configs = ipam.Config
	}
	if err := n.addPools(l, configs, outside); err != nil {
		return err
	}
	n.insert(l)
	if err := n.save(); err != nil {
		n.delete(l)
		return err
	}
	return nil
}

// sharesParent reports whether the kernel lets both networks have one parent.
func (l *Network) sharesParent(other *Network) bool {
	a, b := l.bridge().Macvlan, other.bridge().Macvlan
	switch {
	case a == nil || b == nil || a.IPvlan != b.IPvlan:
		return false
	case a.IPvlan != "":
		return cmp.Or(a.Mode, "bridge") == cmp.Or(b.Mode, "bridge")
	}
	return a.Mode != "passthru" && b.Mode != "passthru"
}

func (n *Networks) addPools(l *Network, configs []network.IPAMConfig, outside []netip.Prefix) error {
	if l.ConfigOnly {
		for _, c := range configs {
			if c.Subnet.IsValid() {
				l.Pools = append(l.Pools, pool{Subnet: c.Subnet, Range: c.IPRange, Gateway: c.Gateway, Aux: c.AuxAddress})
			}
		}
		return nil
	}
	if err := n.choosePools(l, configs, outside); err != nil {
		return err
	}
	count := map[bool]int{}
	for _, p := range l.Pools {
		count[p.six()]++
	}
	if l.Driver == DriverBridge && (count[false] > 1 || count[true] > 1) {
		return errkind.Denied("bridge driver doesn't support multiple subnets")
	}
	return nil
}

// drop forgets a network that no container uses.
func (n *Networks) drop(id string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.byID[id]
	if l == nil {
		return errkind.NotFound("network %s not found", id)
	}
	for _, o := range n.sorted {
		if l.ConfigOnly && o.ConfigFrom == l.Name {
			return errkind.Denied("error while removing network: configuration network %q is in use by network %s", l.Name, o.Name)
		}
	}
	if holders := n.used[id]; len(holders) > 0 {
		var list []string
		for _, c := range slices.Compact(slices.Sorted(maps.Values(holders))) {
			list = append(list, fmt.Sprintf("name:%q id:%q", cmp.Or(n.cfg.ContainerName(c), c), EndpointID(c, id)[:12]))
		}
		return errkind.Denied("error while removing network: network %s has active endpoints (%s)", l.Name, strings.Join(list, ", "))
	}
	n.delete(l)
	delete(n.used, id)
	delete(n.last, lastKey{id, false})
	delete(n.last, lastKey{id, true})
	if err := n.save(); err != nil {
		n.insert(l)
		return err
	}
	return nil
}
