package checkup

import "net/netip"

// LostAddress describes an address that a node advertises, although its machine no longer has it.
type LostAddress struct {
	Address netip.Addr
	Device  string // that had it
	// Successor is the address that has clearly taken its place, if any.
	Successor netip.Addr `json:",omitzero"`
}
