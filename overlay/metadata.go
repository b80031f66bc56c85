package overlay

import (
	"slices"

	"skein/overlay/netns"
	"skein/overlay/nft"
)

// rejectMetadata carries out Sandbox.RejectMetadata. The tables are in the sandbox's own namespace, so no change of the node's rules
// touches them, and they end with the sandbox.
func rejectMetadata(ns *netns.Namespace, s Sandbox) error {
	tables, err := nft.NewSyncer(ns.NS)
	if err != nil {
		return err
	}
	defer tables.Close()

	if _, err := tables.Sync(nft.MetadataTable(false), true); err != nil {
		return err
	}

	hasIPv6 := s.kind().IPv6 || slices.ContainsFunc(s.Bridges, func(l BridgeLeg) bool { return l.Addr6.IsValid() })
	if !hasIPv6 { // The kernel may have none either.
		return nil
	}
	_, err = tables.Sync(nft.MetadataTable(true), true)
	return err
}
