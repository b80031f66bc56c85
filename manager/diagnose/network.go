package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
)

// minPathMTU is what encrypted networks need of a path that carries less than its devices.
const minPathMTU = 1390

func openPort(host, addr, protocol string, port any) Fix {
	tool := "iptables"
	if strings.Count(addr, ":") > 1 {
		tool = "ip6tables"
	}
	return run("{} -I INPUT -p {} --dport {} -j ACCEPT", tool, protocol, port).On(host).
		WithNote("It lasts until the next boot and admits anyone: open the port for the nodes' addresses only, in the machine's firewall and the provider's.")
}

// brokenPaths has for each host those with which it exchanges no packets.
type brokenPaths map[string]map[string]bool

func (p brokenPaths) add(a, b string) {
	for from, to := range map[string]string{a: b, b: a} {
		if p[from] == nil {
			p[from] = map[string]bool{}
		}
		p[from][to] = true
	}
}

// blame names the end of each path that has more broken ones, or both ends: a probe fails whichever of its two packets is dropped.
func (p brokenPaths) blame(finding func(host, peers string) Finding) (found []Finding) {
	for _, host := range slices.Sorted(maps.Keys(p)) {
		peers := slices.Sorted(maps.Keys(p[host]))
		if slices.ContainsFunc(peers, func(peer string) bool { return len(p[peer]) <= len(peers) }) {
			found = append(found, about("node "+host, finding(host, strings.Join(checkup.Few(peers), ", ")))...)
		}
	}
	return found
}

// checkNetworks reads "skein net check" and "skein net status".
func (c *cluster) checkNetworks() (found []Finding) {
	tunnels, port, addr := brokenPaths{}, "", ""
	for _, n := range list[endpoint.NetCheckNode](c, endpoint.CheckNet.Path) {
		host := cmp.Or(n.Hostname, n.NodeID)
		if _, known := c.byID[n.NodeID]; n.Err != "" && (!known || c.report(n.NodeID).err == nil || unanswered(host, c.report(n.NodeID).err).Severity == checkup.Advice) {
			found = append(found, about("node "+host, problem("network", readLog(host), "networks: %s", n.Err))...)
		}
		var drift []string
		for _, d := range n.Differences {
			if d.Table == "paths" {
				why := d.Reason
				if c.hasLostAddress(host) || c.hasLostAddress(why.Node) {
					continue
				}
				// No tunnel leads to the old entry of a node that joined again, and the report has only their common name.
				if c.oldEntryNamed(why.Node) != why.Node {
					continue
				}
				tunnels.add(host, why.Node)
				addr, port, _ = net.SplitHostPort(why.Name)
			} else {
				drift = append(drift, d.Kind+" "+d.Object+": "+d.State)
			}
		}
		if count := len(drift) + int(n.More); count > 0 {
			fix := run("skein net check --repair --node {}", n.NodeID).WithNote("The node also does that by itself within ten seconds. If it recurs, another program changes these.")
			fix.Safe = "/skein/net/check?node=" + url.QueryEscape(n.NodeID)
			found = append(found, about("node "+host, problem("network-drift", fix, "its kernel differs from the cluster's record of the networks (differences: %d)", count).With(slices.Compact(drift)...))...)
		}
	}
	rows := list[endpoint.NetStatusRow](c, endpoint.GetNetStatus.Path)
	found = append(found, checkEncryption(rows, c.nodes, c.labels)...)
	found = append(found, checkSites(rows)...)
	found = append(found, c.checkRelays(rows)...)
	for _, n := range rows {
		if len(n.Notes) > 0 {
			fix := Fix{}.WithNote("Encryption needs the kernel module wireguard or tun, and UDP port 51840 open between the nodes.")
			found = append(found, about("node "+n.Hostname, advice("encryption", fix, "%s", n.Notes[0]).With(n.Notes[1:]...))...)
		}
	}
	found = append(found, tunnels.blame(func(host, peers string) Finding {
		return problem("firewall", openPort(host, addr, "udp", port), "traffic is blocked on UDP port %s between %s and %s: overlay networks and published ports lose requests", port, host, peers)
	})...)
	return c.addressBeforeFirewall(found)
}

func (c *cluster) checkGossip(nodes []swarm.Node) []Finding {
	paths, byName := brokenPaths{}, map[string]swarm.Node{}
	for _, n := range nodes {
		byName[hostname(n)] = n
		for id, answered := range c.report(n.ID).Member.Gossip {
			if peer, known := c.byID[id]; known && !answered && !c.report(id).hasLostAddress() {
				if r := c.report(id); r.err == nil && r.Member != nil && !r.Member.Gossip[n.ID] {
					paths.add(hostname(n), hostname(peer))
				}
			}
		}
	}
	return paths.blame(func(host, peers string) Finding {
		n := byName[host]
		port := c.report(n.ID).Member.Port
		return advice("firewall", openPort(host, n.Status.Addr, "udp", port), "traffic is blocked on UDP port %d between %s and %s: gossip falls back to TCP, and finds dead nodes later", port, host, peers)
	})
}

// checkManagerPorts finds managers that answer us, but not every node.
func (c *cluster) checkManagerPorts(nodes []swarm.Node) (found []Finding) {
	for _, m := range where(nodes, func(n swarm.Node) bool { return n.ManagerStatus != nil }) {
		var failures []string
		host, addr := hostname(m), m.ManagerStatus.Addr
		for _, n := range nodes {
			if why := c.report(n.ID).Member.Managers[addr]; why != "" {
				failures = append(failures, hostname(n)+": "+why)
			}
		}
		if _, port, _ := net.SplitHostPort(addr); len(failures) > 0 {
			f := problem("firewall", openPort(host, addr, "tcp", port), "%d of %d nodes cannot reach TCP port %s of manager %s", len(failures), len(nodes), port, host)
			found = append(found, about("node "+host, f.With(failures...))...)
		}
	}
	return found
}

// checkMTU is mostly advice, since the networks adapt.
func (c *cluster) checkMTU(nodes []swarm.Node) (found []Finding) {
	count, usual := map[int]int{}, 0
	for _, n := range nodes {
		mtu := c.report(n.ID).Member.MTU
		if count[mtu]++; cmp.Or(count[mtu]-count[usual], mtu-usual) > 0 {
			usual = mtu
		}
	}
	small := where(nodes, func(n swarm.Node) bool { m := c.report(n.ID).Member; return m.MTU > 0 && m.MTU < usual })
	for _, n := range small {
		m, host := c.report(n.ID).Member, hostname(n)
		fix, device := setMTU(host, m.Device, usual)
		fix = fix.WithNote("Only if its network carries that size.")
		found = append(found, about("node "+host, advice("mtu", fix, "%s has MTU %d, while %d of %d nodes have %d: overlay networks shrink to the lowest", device, m.MTU, count[usual], len(nodes), usual))...)
	}
	for _, n := range nodes {
		if m, host := c.report(n.ID).Member, hostname(n); len(small) == 0 && m.PathMTU > 0 && m.PathMTU < m.MTU {
			fix, device := setMTU(host, m.Device, m.PathMTU)
			fix = fix.WithNote("Paths are measured once a minute.")
			f := advice("path-mtu", fix, "%s has MTU %d, but a path to another node carries only %d bytes", device, m.MTU, m.PathMTU)
			if m.PathMTU < minPathMTU {
				f = f.With(fmt.Sprintf("below %d bytes, encrypted networks lose large packets", minPathMTU))
			}
			found = append(found, about("node "+host, f)...)
		}
	}
	return found
}
