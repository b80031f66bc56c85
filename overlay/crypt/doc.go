// Package crypt keeps a node's WireGuard tunnel to the other nodes: its keys, its device, and a session with each peer.
//
// It does not decide what travels in the tunnel: whatever is routed to a node's inner address (NodeAddr) does. Private keys are made on the node
// and rest in its key file, so a node that boots reaches its peers without a leader. Used by overlay.
package crypt
