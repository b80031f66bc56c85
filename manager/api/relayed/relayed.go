// Package relayed finds the nodes whose traffic a manager relays although they should reach each other directly. The cause is a firewall that
// drops WireGuard's UDP port. Clients and managers share the rule.
package relayed

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/site"
)

// Pair is two nodes by their hostnames, in alphabetical order.
type Pair struct{ A, B string }

func (p Pair) String() string { return p.A + " and " + p.B }

func pairOf(path endpoint.NetPath) Pair {
	return Pair{A: min(path.From, path.To), B: max(path.From, path.To)}
}

// Unexpected returns, sorted, the pairs that are relayed although they should be direct.
//
// The rows are those of "net status", and the paths those of "net paths". The caller may add paths that it has measured before encryption
// was turned on: two nodes that have exchanged plain packets should be direct, whatever their addresses.
//
// A path may be relayed for some seconds after a daemon's restart. Measure again before acting, and keep the Lasting pairs.
func Unexpected(rows []endpoint.NetStatusRow, paths []endpoint.NetPath) []Pair {
	nodes := map[string]endpoint.NetStatusRow{}
	for _, row := range liveNodes(rows) {
		nodes[row.Hostname] = row
	}

	talkedInPlain := map[Pair]bool{}
	for _, path := range paths {
		if !path.Encrypted && works(path) {
			talkedInPlain[pairOf(path)] = true
		}
	}

	var pairs []Pair
	for _, path := range paths {
		if path.Relay == "" || !works(path) {
			continue
		}

		from, to := nodes[path.From], nodes[path.To]
		if !from.Live || !to.Live {
			continue
		}
		if talkedInPlain[pairOf(path)] || shouldBeDirect(from, to, nodes[path.Relay]) {
			pairs = append(pairs, pairOf(path))
		}
	}

	slices.SortFunc(pairs, func(p, q Pair) int { return cmp.Or(strings.Compare(p.A, q.A), strings.Compare(p.B, q.B)) })
	return slices.Compact(pairs)
}

func works(path endpoint.NetPath) bool { return path.Lost < path.Sent }

func liveNodes(rows []endpoint.NetStatusRow) []endpoint.NetStatusRow {
	return slices.DeleteFunc(slices.Clone(rows), func(row endpoint.NetStatusRow) bool { return row.Table != api.MeshTable || !row.Live })
}

// shouldBeDirect reports whether the addresses of two nodes show that each can reach the other.
func shouldBeDirect(a, b, relay endpoint.NetStatusRow) bool {
	if a.BehindNAT || b.BehindNAT {
		return false
	}
	if site.PublicText(a.Addr) && site.PublicText(b.Addr) {
		return true
	}

	// Both nodes reach the relay. If they do so at a private address and without NAT, all three are in one private network.
	// Two sites may each have a link to the relay's network, and none to each other.
	allPrivate := isPrivate(a) && isPrivate(b) && isPrivate(relay)
	return allPrivate && a.Site == b.Site
}

func isPrivate(node endpoint.NetStatusRow) bool {
	return node.Addr != "" && !site.PublicText(node.Addr)
}

// Lasting returns the pairs that two measurements have both found.
func Lasting(earlier, later []Pair) []Pair {
	return slices.DeleteFunc(slices.Clone(later), func(pair Pair) bool { return !slices.Contains(earlier, pair) })
}

// maxSources is the number of nodes from which the leader measures paths in one request.
const maxSources = 32

// Sources returns the IDs of the nodes from which to measure. Each measures its paths to all others, so in a large cluster
// some of them are enough to find a node whose port is closed.
func Sources(rows []endpoint.NetStatusRow) (ids []string) {
	for _, node := range liveNodes(rows) {
		ids = append(ids, node.NodeID)
	}
	return ids[:min(len(ids), maxSources)]
}

// PathsURL is the request that measures the paths from the Sources.
func PathsURL(rows []endpoint.NetStatusRow) string {
	return endpoint.GetNetPaths.Path + "?" + url.Values{"node": Sources(rows)}.Encode()
}

// Names lists the first pairs for a message, such as "a and b, a and c".
func Names(pairs []Pair) string {
	var names []string
	for _, pair := range pairs {
		names = append(names, pair.String())
	}
	return strings.Join(checkup.Few(names), ", ")
}

// Describe says what is wrong with the pairs.
func Describe(pairs []Pair) string {
	return "a manager relays the traffic between " + Names(pairs) + ", which is slow and stops when that manager does"
}

// ClosedPortWarning is for whoever adds a node. It is empty if none of the paths is relayed. One end of each must be a manager: two
// workers behind NAT need a relay whatever their firewalls allow.
func ClosedPortWarning(paths []endpoint.NetPath) string {
	var pairs []Pair
	for _, path := range paths {
		if path.Relay != "" {
			pairs = append(pairs, pairOf(path))
		}
	}
	if len(pairs) == 0 {
		return ""
	}
	return fmt.Sprintf("traffic is blocked on UDP %d between %s, so a manager relays it, which is slow and stops when that manager does: "+
		"allow that port in the machines' firewalls, and in the provider's (a security group)", api.CryptPort, printable.Line(Names(pairs)))
}
