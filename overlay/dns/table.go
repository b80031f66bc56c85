// Package dns answers containers' name queries from given tables and passes foreign names on.
//
// A Server owns the sockets handed to it and their goroutines until Remove or Close. What a client sees is a View: an ordered list of
// zones, one per network of its container. A new view replaces the old at once; the names in its zones may change at any time.
// Names of a zone are never passed on to foreign resolvers. Used by package overlay.
package dns

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
)

// Zone holds the names of one network. Safe for concurrent use.
type Zone struct {
	Subnets []netip.Prefix
	name    string // canonical; every name of the zone is also known as NAME.name
	suffix  string
	source  Source // zero unless the zone is live

	mu    sync.RWMutex
	names map[string]Record
	ptr   map[netip.Addr]pointer
}

// Record is what a name stands for.
type Record struct {
	Addrs []netip.Addr
	// Stable addresses (VIPs) may be cached longer than those of containers that come and go.
	Stable bool
	// Ports are those that a service names, for SRV queries.
	Ports []Port
}

// Port is a port with a name.
type Port struct {
	Name     string
	Protocol string // tcp, udp, sctp
	Number   uint16
}

type pointer struct {
	name   string // full
	stable bool
}

// NewZone makes an empty zone.
func NewZone(name string, subnets ...netip.Prefix) *Zone {
	z := &Zone{Subnets: subnets, name: canonical(name), names: map[string]Record{}, ptr: map[netip.Addr]pointer{}}
	if z.name != "" {
		z.suffix = "." + z.name
	}
	return z
}

// Add gives a name addresses, beside those that it has. Invalid addresses are left out, but the name exists all the same.
func (z *Zone) Add(name string, stable bool, addrs ...netip.Addr) {
	z.mu.Lock()
	defer z.mu.Unlock()
	name = canonical(name)
	if name == "" {
		return
	}
	r := z.names[name]
	r.Stable = stable && (r.Stable || len(r.Addrs) == 0)
	for _, a := range addrs {
		if a.IsValid() {
			r.Addrs = append(r.Addrs, a)
		}
	}
	z.names[name] = r
}

// Point sets the name that a reverse query for the address gets. Stable is like a Record's.
func (z *Zone) Point(a netip.Addr, name string, stable bool) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if name = canonical(name); a.IsValid() && name != "" {
		z.ptr[a] = pointer{name + z.suffix, stable}
	}
}

// Remove undoes one Add. A name goes with its last address.
func (z *Zone) Remove(name string, addrs ...netip.Addr) {
	z.mu.Lock()
	defer z.mu.Unlock()
	name = canonical(name)
	r := z.names[name]
	for _, a := range addrs {
		if i := slices.Index(r.Addrs, a); i >= 0 {
			r.Addrs = slices.Concat(r.Addrs[:i], r.Addrs[i+1:]) // a copy: queries may hold the list
		}
	}
	if z.names[name] = r; len(r.Addrs) == 0 {
		delete(z.names, name)
	}
}

// Unpoint undoes Point.
func (z *Zone) Unpoint(a netip.Addr) {
	z.mu.Lock()
	defer z.mu.Unlock()
	delete(z.ptr, a)
}

func (z *Zone) record(name string) (Record, bool) {
	if z.source.Lookup != nil {
		return z.source.Lookup(name)
	}
	z.mu.RLock()
	defer z.mu.RUnlock()
	r, ok := z.names[name]
	return r, ok
}

func (z *Zone) hasAddrs(name string) bool {
	r, _ := z.record(name)
	return len(r.Addrs) > 0
}

func (z *Zone) pointer(a netip.Addr) (pointer, bool) {
	if z.source.Reverse != nil {
		if name, stable := z.source.Reverse(a); name != "" {
			return pointer{canonical(name) + z.suffix, stable}, true
		}
	}
	z.mu.RLock()
	defer z.mu.RUnlock()
	p, ok := z.ptr[a]
	return p, ok
}

// lookup finds a canonical name.
func (z *Zone) lookup(name string) (Record, bool) {
	if r, ok := z.record(name); ok {
		return r, true
	}
	if short, ok := strings.CutSuffix(name, z.suffix); ok && z.suffix != "" {
		return z.record(short)
	}
	return Record{}, false
}

func (z *Zone) contains(a netip.Addr) bool {
	return slices.ContainsFunc(z.Subnets, func(p netip.Prefix) bool { return p.Contains(a) })
}

func canonical(name string) string { return strings.ToLower(strings.Trim(name, ".")) }

// View is what one container sees.
type View struct {
	Zones []*Zone
	// Bare tells that an unknown name of one label may be a foreign one: the container has search domains or resolvers of its own.
	Bare bool
	// Upstreams are asked for foreign names; empty: such queries are refused.
	Upstreams []Upstream
}

// Upstream is a foreign resolver.
type Upstream struct {
	Addr netip.AddrPort
	// Node: it is asked from the node's network instead of the container's.
	Node bool
}

// Lookup finds a name in the first zone that has it.
func (v *View) Lookup(name string) (Record, bool) {
	_, r, ok := v.find(canonical(name))
	return r, ok
}

func (v *View) find(name string) (*Zone, Record, bool) {
	for _, z := range v.Zones {
		if r, ok := z.lookup(name); ok {
			return z, r, true
		}
	}
	return nil, Record{}, false
}

// reverse finds an address's name; local tells that the address belongs to one of the networks even if it has no name.
func (v *View) reverse(a netip.Addr) (p pointer, local bool) {
	for _, z := range v.Zones {
		if p, ok := z.pointer(a); ok {
			return p, true
		}
		local = local || z.contains(a)
	}
	return pointer{}, local
}
