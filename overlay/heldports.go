package overlay

import (
	"log/slog"
	"maps"
	"slices"

	"golang.org/x/sys/unix"

	"skein/overlay/host"
	"skein/overlay/nft"
)

// heldPorts tracks published ports that were in use on this node before they were published. The mesh does not serve them here.
type heldPorts struct {
	host    *host.Host
	bridges bridgePorts
	log     *slog.Logger

	ports  map[string]PortUse // by nft.PortKey
	served map[string]bool    // those that the mesh has here; nil: not read yet
}

func (h *heldPorts) forget() { h.ports, h.served = nil, nil }

// heldKey returns the nft.PortKey of a TCP or UDP port. Ports of other protocols are never held.
func heldKey(protocol string, port uint16) (string, bool) {
	proto, ok := host.Protocol(protocol)
	return nft.PortKey(proto, port), ok && proto != unix.IPPROTO_SCTP
}

// update checks the ports that are not served yet. A served port stays served, and so does one that an earlier daemon left in t.
func (h *heldPorts) update(ports []PublishedPort, t *meshTable) error {
	if h.served == nil {
		h.served = map[string]bool{}
		if t != nil {
			for k := range t.Set("published").All() {
				h.served[k] = true
			}
		}
	}
	open, wanted := map[string]PublishedPort{}, map[string]bool{}
	for _, p := range ports {
		if key, ok := heldKey(p.Protocol, p.Published); ok && !p.Local {
			wanted[key] = true
			if !h.served[key] {
				open[key] = p
			}
		}
	}
	maps.DeleteFunc(h.served, func(k string, _ bool) bool { return !wanted[k] })
	if len(open) == 0 {
		h.ports = nil
		return nil
	}
	uses, err := h.uses(open)
	if err != nil {
		return err
	}
	now := map[string]PortUse{}
	for key, p := range open {
		u, taken := uses[key]
		switch _, before := h.ports[key]; {
		case taken:
			now[key] = u
			if !before {
				h.log.Warn("published port not served on this node: it was already in use", "port", p.Published, "protocol", p.Protocol, "holder", u.Holder, "pid", u.PID, "service", p.ServiceID)
			}
		default:
			h.served[key] = true
			if before {
				h.log.Info("published port is served on this node now", "port", p.Published, "protocol", p.Protocol, "service", p.ServiceID)
			}
		}
	}
	h.ports = now
	return nil
}

// without returns a copy of ports without the held ones.
func (h *heldPorts) without(ports []PublishedPort) []PublishedPort {
	return slices.DeleteFunc(slices.Clone(ports), func(p PublishedPort) bool {
		key, _ := heldKey(p.Protocol, p.Published)
		_, taken := h.ports[key]
		return taken && !p.Local
	})
}

// uses returns those of the ports that a process or a container has, by nft.PortKey.
func (h *heldPorts) uses(ports map[string]PublishedPort) (map[string]PortUse, error) {
	asked := func(protocol string, port uint16) bool {
		key, ok := heldKey(protocol, port)
		_, listed := ports[key]
		return ok && listed
	}
	listeners, err := h.host.Listeners(asked)
	if err != nil {
		return nil, err
	}
	out := map[string]PortUse{}
	for _, u := range append(listeners, h.bridges.Published()...) {
		if asked(u.Protocol, u.Port) {
			key, _ := heldKey(u.Protocol, u.Port)
			out[key] = u
		}
	}
	return out, nil
}

// freed reports whether a held port may have become free.
func (h *heldPorts) freed() bool {
	if len(h.ports) == 0 {
		return false
	}
	held := map[string]PublishedPort{}
	for key := range h.ports {
		held[key] = PublishedPort{}
	}
	uses, err := h.uses(held)
	return err != nil || len(uses) < len(held)
}
