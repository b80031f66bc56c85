package machine

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/endpoint"
	"skein/manager/api/site"
	"skein/runtime/shellquote"
)

func (h *host) ownAddresses() (all []netip.Addr) {
	for _, text := range h.facts["address"] {
		if a, err := netip.ParseAddr(text); err == nil {
			all = append(all, a)
		}
	}
	return all
}

// login returns the address and the port at which the machine has taken our login.
func (h *host) login() (netip.Addr, uint16) {
	const defaultPort = 22
	words := strings.Fields(h.facts.get("ssh"))
	if len(words) != 4 {
		return netip.Addr{}, defaultPort
	}
	a, _ := netip.ParseAddr(words[2]) // invalid, then
	port, err := strconv.ParseUint(words[3], 10, 16)
	if err != nil {
		return a, defaultPort
	}
	return a, uint16(port)
}

// outside is the address under which this computer knows the machine. Behind NAT it is on none of its devices.
func (h *host) outside(ctx context.Context) netip.Addr {
	if found := h.shell.resolve(ctx); found.IsGlobalUnicast() {
		return found
	}
	a, _ := h.login()
	return a
}

// withoutAddress returns the hosts besides the anchor that have yet to get an address.
func withoutAddress(anchor *host, hosts []*host) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return h == anchor || h.address.IsValid() })
}

// chooseAddresses gives each host without an address one: on a private network that all share with the anchor, or else the one that ssh uses.
func chooseAddresses(ctx context.Context, anchor *host, hosts []*host) error {
	network, err := findSharedNetwork(ctx, anchor, withoutAddress(anchor, hosts))
	if err != nil {
		return err
	}
	if network.isProved() {
		network.assign(anchor)
	}
	return completeAddresses(ctx, anchor, hosts)
}

// completeAddresses gives each host without an address the one that ssh uses, and checks that all fit together.
func completeAddresses(ctx context.Context, anchor *host, hosts []*host) error {
	taken := map[netip.Addr]*host{}
	for _, h := range append([]*host{anchor}, hosts...) {
		if !h.address.IsValid() {
			h.address = h.outside(ctx)
		}
		if other := taken[h.address]; !h.address.IsGlobalUnicast() || h.address.Is4() != anchor.address.Is4() || other != nil && other != h {
			return fmt.Errorf("machine %s: its address %s cannot be used: each node needs a unique address, and all must be IPv4 or all IPv6. Choose one with --address %s", h, h.address, shellquote.Word(h.String()+"=ADDRESS"))
		}
		taken[h.address] = h
	}
	return nil
}

// mixed reports whether some addresses are public and some are not.
func mixed(all []netip.Addr) bool {
	return slices.ContainsFunc(all, site.Public) && slices.ContainsFunc(all, func(a netip.Addr) bool { return a.IsValid() && !site.Public(a) })
}

// behindNAT reports whether the nodes at these addresses cannot call a machine, as one at home.
func (p *planner) behindNAT(h *host, addresses []netip.Addr) bool {
	if mixed(addresses) && !site.Public(h.address) {
		return true
	}
	return slices.ContainsFunc(p.network, func(row endpoint.NetStatusRow) bool { return row.NodeID == h.nodeID && row.BehindNAT })
}

// addressesOf returns the addresses of nodes and machines, each once.
func addressesOf(nodes []swarm.Node, hosts []*host) (all []netip.Addr) {
	for _, n := range nodes {
		all = append(all, addressOf(n))
	}
	for _, h := range hosts {
		all = append(all, h.address)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// checkPrivateRoute refuses a machine outside the private network on which a manager listens.
// The manager's firewall is not open to the machine yet, so an answer of its sshd counts too.
func checkPrivateRoute(ctx context.Context, h, manager *host) error {
	if site.Public(manager.address) || likelyNetwork(manager.address).Contains(h.address) {
		return nil
	}
	sshPort, ownPort := manager.sshPortAt(manager.address), clusterPortAt(manager.address)
	results, err := h.shell.probe(ctx, sshPort, ownPort)
	if err != nil || results[sshPort] == open || results[ownPort] == open {
		return h.failed("test connectivity", err)
	}
	return fmt.Errorf("machine %s cannot reach the private address %s of the manager %s. Attach it to that network and pass --address %[1]s=ADDRESS, "+
		"or give the managers public addresses first (%[4]s)", h, manager.address, manager, addressAdvice)
}

const addressAdvice = `see "Give a node another address" in docs/operate/nodes.md`
