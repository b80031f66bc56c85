package overlay

import (
	"reflect"
	"slices"
)

// scope says how much an apply must look at. Each scope includes those before it.
type scope int

const (
	// recordsChanged means that only services and endpoints differ. The work is in proportion to those that do.
	recordsChanged scope = iota
	// settingsChanged covers networks that come, go or change, keys, and the ways to peers.
	settingsChanged
	// nodesChanged covers the nodes, the data port, the mesh pools and the encryption. Every entry may depend on them.
	nodesChanged
	// kernelUnknown trusts nothing that the driver remembers.
	kernelUnknown
)

// scopeOf compares two configs, apart from their services and endpoints.
func scopeOf(before, now *Config) scope {
	sameNodes := before.Self == now.Self && slices.Equal(before.Peers, now.Peers)
	samePools := before.MeshPool == now.MeshPool && before.MeshPool6 == now.MeshPool6
	sameTunnels := before.DataPort == now.DataPort && before.Encryption == now.Encryption
	if !sameNodes || !samePools || !sameTunnels {
		return nodesChanged
	}
	rest := func(c Config) Config {
		c.Networks, c.Mesh = nil, Mesh{MTU: c.Mesh.MTU}
		return c
	}
	if !reflect.DeepEqual(rest(*before), rest(*now)) || !slices.EqualFunc(before.Networks, now.Networks, sameSettings) {
		return settingsChanged
	}
	return recordsChanged
}

// sameSettings compares two networks, apart from their services and endpoints.
func sameSettings(a, b Network) bool {
	sameIdentity := a.ID == b.ID && a.Name == b.Name && a.VNI == b.VNI
	sameRanges := a.Subnet4 == b.Subnet4 && a.Subnet6 == b.Subnet6 && slices.Equal(a.More, b.More)
	sameRouter := a.Router4 == b.Router4 && a.Router6 == b.Router6 && a.MTU == b.MTU
	return sameIdentity && sameRanges && sameRouter && a.Internal == b.Internal && a.Encrypted == b.Encrypted
}

// census counts endpoints by the index of their node, over all networks and the mesh.
type census struct {
	lost      counts[uint32]
	encrypted counts[uint32] // those on encrypted networks
}

// follow moves the counts from one config to the next. It reports whether an endpoint was lost, and whether other nodes than before may
// share an encrypted network with this one.
func (c *census) follow(before, now *Config, changed scope) (newlyLost, sharersChanged bool) {
	if changed > recordsChanged { // the networks may be others
		*c = census{lost: counts[uint32]{}, encrypted: counts[uint32]{}}
		before = &Config{Networks: make([]Network, len(now.Networks))}
	}
	countLost := func(e *Endpoint, delta int) {
		if e.State == Lost {
			c.lost.count(e.Node, delta)
			newlyLost = newlyLost || delta == countIn
		}
	}
	countChanges(before.Mesh.Backends, now.Mesh.Backends, func(b *Backend, delta int) { countLost(&b.Endpoint, delta) })
	sharedBefore := map[uint32]bool{}
	for i, nw := range now.Networks {
		countChanges(before.Networks[i].Endpoints, nw.Endpoints, func(e *Endpoint, delta int) {
			countLost(e, delta)
			if !nw.Encrypted {
				return
			}
			if _, seen := sharedBefore[e.Node]; !seen {
				sharedBefore[e.Node] = c.encrypted.has(e.Node)
			}
			c.encrypted.count(e.Node, delta)
		})
	}
	for node, shared := range sharedBefore {
		sharersChanged = sharersChanged || shared != c.encrypted.has(node)
	}
	return newlyLost, sharersChanged
}
