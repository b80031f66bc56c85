package localnet

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
	"skein/overlay"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

const (
	firstDynamicPort = 32768
	lastDynamicPort  = 60999
)

// way is the endpoint by which a family of addresses is reached, and how.
type way struct {
	endpoint int // -1: none
	routed   bool
	relayed  bool       // IPv6 of the node leads to the endpoint's IPv4 address
	host     netip.Addr // where ports are published that name no address
}

// ways finds the endpoints that give a sandbox's default routes: ports are published there, so that answers go back as questions came.
func (n *Networks) ways(sb overlay.Sandbox) (out [2]way) {
	byID := map[string]overlay.Bridge{}
	for _, e := range sb.Bridges {
		if l, err := n.Find(e.BridgeID); err == nil {
			byID[l.ID] = l.bridge()
		}
	}
	for i, six := range []bool{false, true} {
		w := way{endpoint: overlay.WayOut(byID, sb.Bridges, six), host: netip.IPv4Unspecified()}
		if six {
			w.host = netip.IPv6Unspecified()
		}
		if w.endpoint >= 0 {
			l, err := n.Find(sb.Bridges[w.endpoint].BridgeID)
			if err != nil || l.Driver != DriverBridge {
				w.endpoint = -1 // a station on the wire publishes nothing of the node's
			} else if o := l.settings(); six {
				w.routed = o.bridge.Mode6 == overlay.ModeRouted
				if o.defaultHost.IsValid() && !o.defaultHost.IsUnspecified() {
					w.host = netip.Addr{} // ports are for that address alone
				}
			} else {
				w.routed = o.bridge.Mode4 == overlay.ModeRouted
				if o.defaultHost.IsValid() {
					w.host = o.defaultHost
				}
			}
		}
		out[i] = w
	}
	if four := out[0]; out[1].endpoint < 0 && four.endpoint >= 0 && !four.routed && !sb.Bridges[four.endpoint].Addr6.IsValid() {
		if out[1].endpoint, out[1].relayed = four.endpoint, true; !four.host.IsUnspecified() || !hasIPv6() {
			out[1].host = netip.Addr{}
		}
	}
	return out
}

// hasIPv6 reports whether the kernel has it.
func hasIPv6() bool {
	_, err := os.Stat("/proc/net/if_inet6")
	return err == nil
}

// publish chooses host ports for the container's bindings and gives them to the endpoints that lead out. Ports that the container had already, in
// held, stay what they were. A container on internal networks alone publishes nothing, as with docker. The driver publishes them when it is given the
// sandbox, after the container's record has them.
func (n *Networks) publish(r record.Container, sb *overlay.Sandbox, held []overlay.HostPort) error {
	for i := range sb.Bridges {
		sb.Bridges[i].Ports = nil
	}
	ways := n.ways(*sb)
	bindings := r.Bindings()
	for _, p := range sortedPorts(bindings) {
		for _, b := range bindings[p] {
			if err := n.publishOne(r, sb, ways, p, b, &held); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n *Networks) publishOne(r record.Container, sb *overlay.Sandbox, ways [2]way, p network.Port, b network.PortBinding, held *[]overlay.HostPort) error {
	proto := string(p.Proto())
	if proto != "tcp" && proto != "udp" && proto != "sctp" {
		return errkind.NotBuilt("publishing %s ports is not supported by this version of skein", proto)
	}
	if proto == "sctp" && !n.cfg.Driver.SCTP() {
		return errkind.NotBuilt("publishing sctp ports: the kernel of this node does not track connections of SCTP")
	}
	var at []netip.Addr // addresses that need a port of the node
	var endpoints []int
	for i, w := range ways {
		six := i == 1
		host := w.host
		if w.relayed && proto == "sctp" {
			w.endpoint = -1
		}
		if b.HostIP.IsValid() {
			if host = b.HostIP.Unmap(); host.Is6() != six {
				continue
			}
			if w.endpoint < 0 && slices.ContainsFunc(ways[:], func(w way) bool { return w.endpoint >= 0 }) {
				return errkind.Invalid("cannot publish %s on host address %s: container %s has no IPv%d address", p, host, r.Name, version(host))
			}
		}
		if w.endpoint < 0 || !host.IsValid() {
			continue
		}
		if w.routed {
			unspecified := netip.IPv4Unspecified()
			if six {
				unspecified = netip.IPv6Unspecified()
			}
			ep := &sb.Bridges[w.endpoint]
			ep.Ports = append(ep.Ports, overlay.HostPort{HostIP: unspecified, Target: p.Num(), Protocol: proto})
			continue
		}
		at, endpoints = append(at, host), append(endpoints, w.endpoint)
	}
	if len(at) == 0 {
		return nil
	}
	published, err := n.hostPort(r.ID, proto, b.HostPort, p.Num(), at, held)
	if err != nil && len(at) == 2 && ways[1].relayed { // nobody asked for IPv6, and it may be another's
		at = at[:1]
		published, err = n.hostPort(r.ID, proto, b.HostPort, p.Num(), at, held)
	}
	if err != nil {
		return errkind.Reword(err, "failed to set up container networking: driver failed programming external connectivity on endpoint %s (%s): %v",
			r.Name, EndpointID(r.ID, sb.Bridges[endpoints[0]].BridgeID), err)
	}
	for i, a := range at {
		ep := &sb.Bridges[endpoints[i]]
		ep.Ports = append(ep.Ports, overlay.HostPort{HostIP: a, Published: published, Target: p.Num(), Protocol: proto})
	}
	return nil
}

// hostPort reserves the requested port or one of the range, or finds a free one, on all of the addresses. One that is held is preferred.
func (n *Networks) hostPort(containerID, proto, request string, target uint16, at []netip.Addr, held *[]overlay.HostPort) (uint16, error) {
	first, last, err := portRange(request)
	if err != nil {
		return 0, err
	}
	for _, h := range *held {
		fits := h.Protocol == proto && h.Target == target && int(h.Published) >= first && int(h.Published) <= last
		if fits && n.reservePort(portKey{proto, h.Published}, target, at, containerID, held) == nil {
			return h.Published, nil
		}
	}
	for port := first; port <= last; port++ {
		err = n.reservePort(portKey{proto, uint16(port)}, target, at, containerID, held)
		if err == nil {
			return uint16(port), nil
		}
		if cerrdefs.IsInvalidArgument(err) {
			return 0, err
		}
	}
	if first == last {
		return 0, err
	}
	return 0, errkind.Conflict("all %s ports of %d-%d are allocated", proto, first, last)
}

func portRange(request string) (first, last int, err error) {
	if request == "" || request == "0" {
		return firstDynamicPort, lastDynamicPort, nil
	}
	lo, hi, isRange := strings.Cut(request, "-")
	if first, err = strconv.Atoi(lo); err == nil {
		last = first
		if isRange {
			last, err = strconv.Atoi(hi)
		}
	}
	if err != nil || first < 1 || last > 65535 || last < first {
		return 0, 0, errkind.Invalid("invalid host port %q", request)
	}
	return first, last, nil
}

// reservePort gives a container a port of all the addresses, or of none and says who has it. What the container held for the same target
// already stays its own, once.
func (n *Networks) reservePort(k portKey, target uint16, at []netip.Addr, id string, held *[]overlay.HostPort) error {
	left := slices.Clone(*held)
	var got []netip.Addr
	for _, a := range at {
		i := slices.IndexFunc(left, func(h overlay.HostPort) bool {
			return h.Protocol == k.proto && h.Published == k.port && h.Target == target && h.HostIP == a
		})
		if i >= 0 {
			left = slices.Delete(left, i, i+1)
			continue
		}
		err := n.reserveAt(k, a, id)
		if err != nil {
			for _, back := range got {
				n.ports.free(k, back)
			}
			return err
		}
		got = append(got, a)
	}
	*held = left
	return nil
}

func (n *Networks) reserveAt(k portKey, a netip.Addr, id string) error {
	if holder, ok := n.ports.reserve(k, a, id); !ok {
		return errkind.Conflict("Bind for %s failed: port is already allocated%s", netip.AddrPortFrom(a, k.port), n.portHolder(holder))
	}
	if err := n.cfg.Driver.PortFree(k.proto, a, k.port); err != nil {
		n.ports.free(k, a)
		return errkind.Reword(err, "failed to bind host port for %s/%s: %s", netip.AddrPortFrom(a, k.port), k.proto, withoutKind(err))
	}
	return nil
}

func (n *Networks) portHolder(id string) string {
	if name := n.cfg.ContainerName(id); name != "" {
		return ": container " + name + " has it"
	}
	return ""
}

// CheckHostMode refuses a task's ports in mode host that a process of the node or a container that is no task has. The managers know of neither.
func (n *Networks) CheckHostMode(ports []overlay.HostPort) error {
	for _, p := range ports {
		k := portKey{p.Protocol, p.Published}
		taken := reason.PortTaken.About(fmt.Sprintf("%d/%s", p.Published, p.Protocol))
		for _, a := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
			if holder, held := n.ports.holderOf(k, a); held {
				return taken.Mark(errkind.Conflict("host-mode port %d/%s of this node is in use%s", p.Published, p.Protocol, n.portHolder(holder)))
			}
			if err := n.cfg.Driver.PortUnbound(p.Protocol, a, p.Published); err != nil {
				return taken.Mark(errkind.Reword(err, "host-mode port %d/%s of this node: %s", p.Published, p.Protocol, withoutKind(err)))
			}
		}
	}
	return nil
}

// withoutKind is an error's text without the word for its kind.
func withoutKind(err error) string {
	text := err.Error()
	for _, k := range []error{cerrdefs.ErrInvalidArgument, cerrdefs.ErrConflict} {
		text = strings.TrimSuffix(text, ": "+k.Error())
	}
	return text
}

// RetainPorts frees the ports of a container but for those given.
func (n *Networks) RetainPorts(containerID string, ports []overlay.HostPort) {
	n.ports.retain(containerID, ports)
}

// portsOf lists the ports that a sandbox publishes.
func portsOf(sb overlay.Sandbox) []overlay.HostPort {
	var out []overlay.HostPort
	for _, ep := range sb.Bridges {
		out = append(out, ep.Ports...)
	}
	return out
}

func sortedPorts(m network.PortMap) []network.Port {
	return slices.SortedFunc(maps.Keys(m), func(a, b network.Port) int {
		return cmp.Or(cmp.Compare(a.Num(), b.Num()), cmp.Compare(a.Proto(), b.Proto()))
	})
}
