package localnet

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"skein/overlay"
)

// portKey is a port of a protocol.
type portKey struct {
	proto string
	port  uint16
}

// portTable is which container holds which port at which address of the node, so that two that start at once cannot get the same.
type portTable struct {
	mu     sync.Mutex
	holder map[portKey]map[netip.Addr]string
	taken  map[string][]portKey // by container id: the ports that it has reserved, perhaps freed since
}

func newPortTable() *portTable {
	return &portTable{holder: map[portKey]map[netip.Addr]string{}, taken: map[string][]portKey{}}
}

// clash reports whether one port cannot be published at both addresses.
func clash(a, b netip.Addr) bool {
	return a == b || a.Is4() == b.Is4() && (a.IsUnspecified() || b.IsUnspecified())
}

// reserve reports whether the container got the port, else who has it.
func (t *portTable) reserve(k portKey, at netip.Addr, id string) (holder string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for a, h := range t.holder[k] {
		if clash(a, at) {
			return h, false
		}
	}
	if t.holder[k] == nil {
		t.holder[k] = map[netip.Addr]string{}
	}
	t.holder[k][at], t.taken[id] = id, append(t.taken[id], k)
	return id, true
}

// holderOf returns which container has a port at an address or one that meets it.
func (t *portTable) holderOf(k portKey, at netip.Addr) (id string, held bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for a, h := range t.holder[k] {
		if clash(a, at) {
			return h, true
		}
	}
	return "", false
}

func (t *portTable) free(k portKey, at netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drop(k, func(a netip.Addr, _ string) bool { return a == at })
}

func (t *portTable) drop(k portKey, which func(netip.Addr, string) bool) {
	maps.DeleteFunc(t.holder[k], which)
	if len(t.holder[k]) == 0 {
		delete(t.holder, k)
	}
}

// retain releases all ports of a container but those given.
func (t *portTable) retain(id string, ports []overlay.HostPort) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range t.taken[id] {
		t.drop(k, func(a netip.Addr, h string) bool {
			return h == id && !slices.ContainsFunc(ports, func(p overlay.HostPort) bool {
				return p.Protocol == k.proto && p.Published == k.port && p.HostIP == a
			})
		})
	}
	delete(t.taken, id)
	for _, p := range ports {
		t.taken[id] = append(t.taken[id], portKey{p.Protocol, p.Published})
	}
}
