package overlay

import (
	"net/netip"

	"golang.org/x/sys/unix"

	"skein/overlay/nft"
)

// Target is a TCP port of a gateway endpoint that processes of all nodes may connect to, although it is not published. Containers may not.
type Target struct {
	Backend
	Port uint16
}

// addTargets adds this node's targets to the elements of the set "targets".
func (m *mesh) addTargets(elements map[string]netip.Addr, v6 bool) {
	for _, t := range m.cfg.Mesh.Targets {
		if a := pick(v6, t.Addr4, t.Addr6); a.IsValid() && t.Node == m.cfg.Self.Index {
			elements[nft.TargetKey(a, unix.IPPROTO_TCP, t.Port)] = a
		}
	}
}

func (m Mesh) targetBackends() (list []Backend) {
	for _, t := range m.Targets {
		list = append(list, t.Backend)
	}
	return list
}
