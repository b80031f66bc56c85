package diagnose

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
)

// newAddressNote is for a node that cannot be asked whether it still has its address.
const newAddressNote = "If the machine has got another address, add it again: skein machine add USER@HOST."

func lostAddress(lost *checkup.LostAddress) Finding {
	var address any = need("ADDRESS")
	if lost.Successor.IsValid() {
		address = lost.Successor
	}
	fix := run("skein machine add --address {}={} {}", need("LOGIN"), address, need("LOGIN")).
		WithNote(`Or give the machine its address back. Without SSH, set "advertise-addr" in its /etc/skein/daemon.json, restart its daemon, and open the other nodes' firewalls to the new address.`)
	fix.Needs = slices.Compact(slices.Sorted(slices.Values(fix.Needs)))
	return problem("address", fix, "the node advertises %s, but %s no longer has that address: other nodes cannot reach it", lost.Address, lost.Device)
}

// lostAddressFirst puts that finding before those that follow from it.
func lostAddressFirst(found []Finding) []Finding {
	isLoss := func(f Finding) bool { return f.Check == "address" }
	i := slices.IndexFunc(found, isLoss)
	if i < 0 {
		return found
	}
	loss := found[i]
	return append([]Finding{loss}, slices.DeleteFunc(found, isLoss)...)
}

func (r report) hasLostAddress() bool { return orZero(r.Member).LostAddress != nil }

// hasLostAddress reports whether that loss, and no firewall, explains a host's broken paths.
func (c *cluster) hasLostAddress(host string) bool {
	if len(c.nodes) == 0 {
		return c.report("").hasLostAddress() // a worker knows only its own paths
	}
	return slices.ContainsFunc(c.nodes, func(n swarm.Node) bool { return hostname(n) == host && c.report(n.ID).hasLostAddress() })
}

// setMTU also returns what to call the device. A node behind NAT does not report its name.
func setMTU(host, device string, mtu int) (fix Fix, called string) {
	if device == "" {
		return run("ip link set dev {} mtu {}", need("DEVICE"), mtu).On(host), "its network device"
	}
	return run("ip link set dev {} mtu {}", device, mtu).On(host), device
}
