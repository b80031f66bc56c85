package overlay

import (
	"strings"

	"skein/overlay/host"
)

// RaiseLimits enlarges the kernel's tables of connections and neighbours to what a node needs. Nothing lowers them again, since other
// programs may use the room by then.
func (d *Driver) RaiseLimits() error {
	d.mu.Lock()
	defer d.mu.Unlock()

	// This request loads the module of connection tracking, without which its settings do not exist.
	d.host.NFT.CountFlows()
	return host.RaiseLimits(d.host.NS)
}

// LowLimits returns the sysctls that are lower than a node needs, with the needed values.
func (d *Driver) LowLimits() map[string]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()

	low := map[string]uint64{}
	for key, needed := range host.LowLimits(d.host.NS) {
		low["net."+strings.ReplaceAll(key, "/", ".")] = needed
	}
	return low
}

// RouterConnections returns the most connections that any router tracks. The kernel's limit holds for each namespace by itself.
func (d *Driver) RouterConnections() (most uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, r := range d.networks.routers {
		count, _ := r.nft.CountFlows()
		most = max(most, uint64(count))
	}
	return most
}
