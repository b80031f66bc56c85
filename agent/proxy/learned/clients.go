package learned

import "net/netip"

const (
	// maxOpen page loads at once are what a person may have. A client with more is a program, which could else start a limit for
	// everybody by opening slow pages and cancelling them.
	maxOpen = 5
	// keptClients is the size up to which an empty map is used again. A map never shrinks, so a larger one is dropped.
	keptClients = 1024
)

// clientKey is an IPv4 address, or the /64 network of an IPv6 address: one machine can use all of that.
type clientKey [16]byte

func keyOf(addr netip.Addr) clientKey {
	key := clientKey(addr.As16())
	if !addr.Unmap().Is4() {
		clear(key[8:])
	}
	return key
}

// clients counts the open requests of each client that has any.
type clients struct {
	open map[clientKey]int
	peak int // of the map's size
}

// add reports whether the client has more than maxOpen.
func (c *clients) add(key clientKey) (isHeavy bool) {
	if c.open == nil {
		c.open = map[clientKey]int{}
	}

	open := c.open[key] + 1
	c.open[key] = open
	c.peak = max(c.peak, len(c.open))
	return open > maxOpen
}

func (c *clients) remove(key clientKey) {
	if open := c.open[key]; open > 1 {
		c.open[key] = open - 1
		return
	}

	delete(c.open, key)
	if len(c.open) == 0 && c.peak > keptClients {
		*c = clients{}
	}
}
