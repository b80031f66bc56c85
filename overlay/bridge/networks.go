// Package bridge programs single-host networks: bridges and macvlan parents, their published ports, and their DNS names. It knows nothing
// of the cluster. Used by overlay.
package bridge

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/overlay/dns"
	"skein/overlay/host"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/netns"
	"skein/overlay/nft"
)

const defaultMTU = 1500

// Networks holds a node's single-host networks and the endpoints on them. Not safe for concurrent use.
type Networks struct {
	host     *host.Host
	settings *host.Settings
	flows    *host.PortFlows
	dir      netns.Dir

	byID      map[string]Network
	devices   []string              // see Devices
	endpoints map[string][]Endpoint // by sandbox id
	tables    [2]familyTable        // IPv4 and IPv6
	zones     map[string]*dns.Zone  // by network id
	// portsChanged is true while the tables lack a change of published ports.
	portsChanged bool
	relays       map[relayKey]*relay
	relayFlows   chan struct{} // holds an element for each flow of all relays
}

// New returns an empty set of networks. It records changed ports in flows.
func New(h *host.Host, settings *host.Settings, flows *host.PortFlows, dir netns.Dir) *Networks {
	return &Networks{host: h, settings: settings, flows: flows, dir: dir, byID: map[string]Network{}, zones: map[string]*dns.Zone{}, endpoints: map[string][]Endpoint{},
		relays: map[relayKey]*relay{}, relayFlows: make(chan struct{}, maxFlowsOfNode)}
}

// Set makes the node have exactly these networks, by id, and keeps the map.
func (n *Networks) Set(want map[string]Network) error {
	err := n.apply(want, false)
	clear(n.zones)
	for id, b := range n.byID {
		n.zones[id] = b.newZone()
	}
	for _, endpoints := range n.endpoints {
		n.replaceNames(nil, endpoints)
	}
	return err
}

// Add sets up a new network and leaves the others alone. After an error Repair tries it again, unless it is removed.
func (n *Networks) Add(b Network) error {
	n.byID[b.ID], n.zones[b.ID] = b, b.newZone()
	n.listDevice(b)
	links, err := n.linksOf(b)
	if err == nil {
		err = n.ensureDevice(links, b)
	}
	if err != nil {
		return fmt.Errorf("local network %s (%s): %w", b.zoneName(), b.ID, err)
	}
	if b.Macvlan == nil && b.Subnet4.IsValid() {
		err = n.settings.Forward4()
	}
	if b.Macvlan == nil && b.Subnet6.IsValid() {
		err = errors.Join(err, n.settings.Forward6())
	}
	return errors.Join(err, n.changeTables(b, nft.AddBridge))
}

// Remove deletes a network without endpoints and leaves the others alone. An unknown one is not an error.
func (n *Networks) Remove(id string) error {
	b, ok := n.byID[id]
	if !ok {
		return nil
	}
	delete(n.byID, id)
	n.unlistDevice(b)
	delete(n.zones, id)
	links, err := n.linksOf(b)
	shared := false // networks may have one parent, which bears the alias of the first
	for _, other := range n.byID {
		shared = shared || other.Name == b.Name
	}
	if l := links[b.Name]; !shared && (l.Alias == ident.BridgeAlias+id || unfinished(l) || b.Macvlan != nil && ours(l) && l.Kind == "vlan") {
		err = errors.Join(err, n.host.Conn.DelLink(b.Name))
	}
	return errors.Join(err, n.releaseExternal(links, b), n.changeTables(b, nft.RemoveBridge))
}

// linksOf returns those of the devices that a network names which exist.
func (n *Networks) linksOf(b Network) (map[string]link.Link, error) {
	names, links := []string{b.Name}, map[string]link.Link{}
	if b.Macvlan != nil && b.Macvlan.On != "" {
		names = append(names, b.Macvlan.On)
	}
	for _, name := range names {
		if l, err := n.host.Conn.Link(name); err == nil {
			links[name] = l
		} else if !errors.Is(err, unix.ENODEV) {
			return nil, err
		}
	}
	return links, nil
}

// Repair applies the networks again without trusting what it remembers of the kernel.
func (n *Networks) Repair() error { return errors.Join(n.apply(n.byID, true), n.applyRelays()) }

func (n *Networks) apply(want map[string]Network, full bool) error {
	links, err := n.host.Conn.AuditedLinks()
	if err != nil {
		return fmt.Errorf("bridge networks: %w", err)
	}
	keep := map[string]bool{}
	for _, b := range want {
		keep[b.Name] = true
	}
	for name, l := range links {
		if ours(l) && !keep[name] {
			err = errors.Join(err, n.host.Conn.DelLink(name))
		}
	}
	for id, b := range n.byID {
		if _, stays := want[id]; !stays {
			err = errors.Join(err, n.releaseExternal(links, b))
		}
	}
	n.byID = want // before the rest: what fails is tried again by the next Repair
	n.devices = nil
	four := false
	for _, b := range want {
		n.listDevice(b)
		if e := n.ensureDevice(links, b); e != nil {
			err = errors.Join(err, fmt.Errorf("local network %s (%s): %w", b.zoneName(), b.ID, e))
		}
		four = four || b.Macvlan == nil && b.Subnet4.IsValid()
	}
	if four {
		err = errors.Join(err, n.settings.Forward4())
	}
	if n.ForwardsIPv6() {
		err = errors.Join(err, n.settings.Forward6())
	}
	return errors.Join(err, n.applyTables(full))
}

// Teardown deletes all of Skein's bridges with their ports and tables, including those of an earlier daemon.
func (n *Networks) Teardown() error {
	n.byID, n.devices, n.tables = map[string]Network{}, nil, [2]familyTable{}
	clear(n.zones)
	clear(n.endpoints)
	n.Close()
	err := n.host.DeleteLinks(func(name string, l link.Link) bool {
		return strings.HasPrefix(name, ident.BridgePrefix) || ours(l)
	})
	return errors.Join(err, n.host.NFT.Delete(nft.IPv4, tableName), n.host.NFT.Delete(nft.IPv6, tableName))
}

// Len counts the networks.
func (n *Networks) Len() int { return len(n.byID) }

// Devices lists the bridges, whose packets the node forwards, sorted.
func (n *Networks) Devices() []string { return slices.Clone(n.devices) }

// listDevice adds a network's bridge to Devices.
func (n *Networks) listDevice(b Network) {
	if i, _ := slices.BinarySearch(n.devices, b.Name); b.Macvlan == nil {
		n.devices = slices.Insert(n.devices, i, b.Name)
	}
}

// unlistDevice undoes listDevice.
func (n *Networks) unlistDevice(b Network) {
	if i, ok := slices.BinarySearch(n.devices, b.Name); ok && b.Macvlan == nil {
		n.devices = slices.Delete(n.devices, i, i+1)
	}
}

// ForwardsIPv6 reports whether a bridge needs IPv6 forwarding.
func (n *Networks) ForwardsIPv6() bool {
	for _, b := range n.byID {
		if b.Macvlan == nil && b.Subnet6.IsValid() {
			return true
		}
	}
	return false
}

// releaseExternal takes our addresses off a device that is somebody else's.
func (n *Networks) releaseExternal(links map[string]link.Link, b Network) error {
	l, ok := links[b.Name]
	if !ok || b.Macvlan != nil || ours(l) {
		return nil
	}
	var msgs []link.Message
	for _, a := range b.addresses() {
		msgs = append(msgs, link.DelAddr(l.Index, a))
	}
	if err := n.host.Conn.Do(msgs, link.NoAddr); err != nil {
		return fmt.Errorf("remove addresses from %s: %w", b.Name, err)
	}
	return nil
}

// ours reports whether Skein made the device for a network.
func ours(l link.Link) bool { return strings.HasPrefix(l.Alias, ident.BridgeAlias) || unfinished(l) }

// unfinished reports whether a daemon failed or was killed between making the device and giving it its alias.
func unfinished(l link.Link) bool { return l.Group == ident.UnfinishedGroup }

// mark returns the requests that give a new device its network's alias, and finish it.
func (b Network) mark(index int) []link.Message {
	return []link.Message{link.SetAlias(index, ident.BridgeAlias+b.ID), link.SetGroup(index, 0)}
}

func (n *Networks) ensureDevice(links map[string]link.Link, b Network) error {
	if unfinished(links[b.Name]) {
		if err := n.host.Conn.DelLink(b.Name); err != nil {
			return err
		}
		delete(links, b.Name)
	}
	if b.Macvlan != nil {
		return n.ensureParent(links, b)
	}
	return n.ensureBridge(links, b)
}

func (n *Networks) ensureBridge(links map[string]link.Link, b Network) error {
	l, ok := links[b.Name]
	alias := ident.BridgeAlias + b.ID
	external := ok && l.Alias != alias && b.External && l.Kind == "bridge" && !strings.HasPrefix(l.Alias, ident.BridgeAlias)
	if ok && l.Alias != alias && !external {
		return fmt.Errorf("device %s exists and belongs to someone else: choose another name: %w", b.Name, errdefs.ErrAlreadyExists)
	}
	if !ok {
		if err := n.createBridge(b); err != nil {
			return err
		}
		var err error
		if l, err = n.host.Conn.Link(b.Name); err != nil {
			return err
		}
	}
	if err := n.bridgeSysctls(b, l.Index, external); err != nil {
		return err
	}
	msgs := []link.Message{link.Up(l.Index)}
	if !ok {
		msgs = append(msgs, b.mark(l.Index)...)
	} else if !external {
		msgs = append(msgs, link.SetAlias(l.Index, alias)) // so that an audit compares it
	}
	for _, a := range b.addresses() {
		msgs = append(msgs, link.AddAddr(l.Index, a))
	}
	if b.Subnet6.IsValid() && !b.Bare6 {
		msgs = append(msgs, link.AddLoopback(l.Index))
	}
	if err := n.host.Conn.Do(msgs, unix.EEXIST); err != nil {
		return fmt.Errorf("configure %s: %w", b.Name, err)
	}
	if ok && b.Separate {
		return n.separate(links, b)
	}
	return nil
}

// mac returns the address of a network's bridge. Without a gateway it is zero, and the kernel chooses one.
func (b Network) mac() link.MAC {
	if !b.Gateway4.IsValid() && !b.Gateway6.IsValid() {
		return link.MAC{}
	}
	return Endpoint{Addr4: netip.PrefixFrom(b.Gateway4, 32), Addr6: netip.PrefixFrom(b.Gateway6, 128)}.mac()
}

// createBridge makes a network's bridge, which is down. Without an IPv6 subnet it gets no IPv6: each change of a device makes the kernel
// walk the routes of all that have it. A device that the user has named keeps it, because they may have further uses for it.
func (n *Networks) createBridge(b Network) error {
	end := link.End{Name: b.Name, MAC: b.mac(), MTU: cmp.Or(b.MTU, defaultMTU), Down: true, Group: ident.UnfinishedGroup}
	if err := n.host.Conn.AddBridge(end); err != nil || b.Subnet6.IsValid() || b.External {
		return err
	}
	return n.host.Conn.NS.SysctlOnce(map[string]string{"ipv6/conf/" + b.Name + "/disable_ipv6?": "1"})
}

// isolates reports whether a bridge's ports are kept apart by the bridge itself. Where the kernel shows frames to our table, that does it; a bridge
// would then also keep back what the table sends on from a published port.
func (n *Networks) isolates(b Network) bool {
	return b.Separate && !((!b.Subnet4.IsValid() || n.filtersBridges(false)) && (!b.Subnet6.IsValid() || n.filtersBridges(true)))
}

// separate sets or clears the isolation of a bridge's ports, as isolates decides.
func (n *Networks) separate(links map[string]link.Link, b Network) error {
	var msgs []link.Message
	isolated := n.isolates(b)
	for id := range n.endpoints {
		if l, ok := links[ident.BridgePort(id, b.ID)]; ok && l.Master == links[b.Name].Index {
			msgs = append(msgs, link.SetIsolated(l.Index, isolated))
		}
	}
	return n.host.Conn.Do(msgs)
}

func (n *Networks) bridgeSysctls(b Network, device int, external bool) error {
	set := map[string]string{"ipv6/conf/" + b.Name + "/accept_ra?": "0"}
	if b.Subnet4.IsValid() {
		set["ipv4/conf/"+b.Name+"/route_localnet"] = "1"
	}
	switch {
	case !external && (b.Bare6 || b.Internal && len(b.addresses()) == 0): // by a link-local address containers would reach the node
		set["ipv6/conf/"+b.Name+"/disable_ipv6?"] = "1"
	case b.Subnet6.IsValid():
		set["ipv6/conf/"+b.Name+"/disable_ipv6"] = "0"
	}
	return n.host.Conn.DeviceSysctl(device, set)
}
