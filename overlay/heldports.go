package overlay

import (
	"log/slog"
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

// servedPorts returns the ports that the mesh has here. At first they are those that an earlier daemon left in t.
func (h *heldPorts) servedPorts(t *meshTable) map[string]bool {
	if h.served == nil {
		h.served = map[string]bool{}
		for key := range t.Set("published").All() {
			h.served[key] = true
		}
	}
	return h.served
}

// update checks those of the ports that are not served yet. They must include the held ones. A served port stays served while a service
// claims it.
func (h *heldPorts) update(ports map[string]bool, claims lists[string, portClaim]) error {
	open := map[string]portClaim{}
	for key := range ports {
		i := slices.IndexFunc(claims[key], func(c portClaim) bool {
			_, mayBeHeld := heldKey(c.Protocol, c.Published)
			return mayBeHeld && c.task == nil
		})
		if i < 0 {
			delete(h.served, key)
		} else if !h.served[key] {
			open[key] = claims[key][i]
		}
	}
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
				h.log.Warn("published port not served on this node: it was already in use", "port", p.Published, "protocol", p.Protocol, "holder", u.Holder, "pid", u.PID, "service", p.service)
			}
		default:
			h.served[key] = true
			if before {
				h.log.Info("published port is served on this node now", "port", p.Published, "protocol", p.Protocol, "service", p.service)
			}
		}
	}
	h.ports = now
	return nil
}

// uses returns those of the ports that a process or a container has, by nft.PortKey.
func (h *heldPorts) uses(ports map[string]portClaim) (map[string]PortUse, error) {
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
	held := map[string]portClaim{}
	for key := range h.ports {
		held[key] = portClaim{}
	}
	uses, err := h.uses(held)
	return err != nil || len(uses) < len(held)
}
