package overlay

import (
	"net/netip"

	"skein/overlay/endpoint"
	"skein/overlay/ident"
	"skein/overlay/netns"
	"skein/overlay/nft"
)

// reachListeners lets published ports and routes reach a server that listens only on an address of its overlay networks, such as that of
// its host name. See nft.ListenersTable.
func reachListeners(ns *netns.Namespace, s Sandbox) error {
	if !s.Gateway4.IsValid() || len(s.Legs) == 0 {
		return nil
	}
	links, err := ns.Conn.Links()
	if err != nil {
		return err
	}
	device, ok := endpoint.ByMAC(links, ident.EndpointMAC(ident.GatewayEndpoint, s.Gateway4))
	if !ok { // its container has deleted it
		return nil
	}
	tables, err := nft.NewSyncer(ns.NS)
	if err != nil {
		return err
	}
	defer tables.Close()
	for _, gateway := range []netip.Addr{s.Gateway4, s.Gateway6} {
		var others []netip.Addr
		for _, l := range s.Legs {
			if a := pick(gateway.Is6(), l.Addr4.Addr(), l.Addr6.Addr()); a.IsValid() {
				others = append(others, a)
			}
		}
		if !gateway.IsValid() || len(others) == 0 {
			continue
		}
		if _, err := tables.Sync(nft.ListenersTable(device.Name, gateway, others), true); err != nil {
			return err
		}
	}
	return nil
}
