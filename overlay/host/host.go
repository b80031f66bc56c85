// Package host is the node's own network namespace, which Skein shares with other programs. It reads their routes, addresses and ports,
// changes and restores kernel settings, and gets container traffic through their firewalls. It knows nothing of networks or containers.
// Used by overlay and overlay/bridge.
package host

import (
	"errors"

	"skein/overlay/link"
	"skein/overlay/nft"
)

// Host holds the connections to the node's network namespace. Its methods are safe for concurrent use, except Watch and Audit.
type Host struct {
	NS   *link.NS
	Conn *link.Conn
	// Deletions is for deleting devices in the background, which holds a connection for 20 ms.
	Deletions *link.Conn
	NFT       *nft.Syncer
	IPv6      bool // the kernel has IPv6

	audit  *link.Audit
	owners socketOwners
	view   view
}

// Open connects to the network namespace mounted at path, or to that of this process if path is empty.
func Open(path string) (*Host, error) {
	h := &Host{}
	var err error
	if path == "" {
		h.NS, err = link.Current()
	} else {
		h.NS, err = link.OpenNS(path)
	}
	if err != nil {
		return nil, err
	}
	if h.Conn, err = link.Dial(h.NS); err == nil {
		h.NFT, err = nft.NewSyncer(h.NS)
	}
	if err == nil {
		h.Deletions, err = link.Dial(h.NS)
	}
	if err == nil {
		h.view.monitor, err = link.NewMonitor(h.Conn, nil)
	}
	if err != nil {
		h.Close()
		return nil, err
	}
	_, err = h.NS.ReadSysctl(forwarding6)
	h.IPv6 = err == nil
	return h, nil
}

// Close releases the connections.
func (h *Host) Close() {
	h.view.mu.Lock()
	defer h.view.mu.Unlock()
	if h.view.monitor != nil {
		h.view.monitor.Close()
	}
	if h.NFT != nil {
		h.NFT.Close()
	}
	if h.Deletions != nil {
		h.Deletions.Close()
	}
	if h.Conn != nil {
		h.Conn.Close()
	}
	h.NS.Close()
}

// Watch shows all writes to an audit, until Watch(nil).
func (h *Host) Watch(a *link.Audit) {
	h.audit = a
	h.Conn.Watch(a)
	h.NS.Watch(a)
	h.NFT.Watch(a)
}

// Audit returns the audit that watches writes, or nil.
func (h *Host) Audit() *link.Audit { return h.audit }

func (h *Host) dryRun() bool { return h.audit != nil && h.audit.Dry() }

// DeleteLinks deletes the devices for which ours returns true.
func (h *Host) DeleteLinks(ours func(string, link.Link) bool) error {
	links, err := h.Conn.Links()
	for name, l := range links {
		if ours(name, l) {
			err = errors.Join(err, h.Conn.DelLink(name))
		}
	}
	return err
}
