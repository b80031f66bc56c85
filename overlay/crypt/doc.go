// Package crypt keeps a node's WireGuard tunnel to the other nodes: its keys, its device, and a session with each peer.
//
// It does not decide what travels in the tunnel: whatever is routed to a node's inner address (NodeAddr) does. Private keys are made on the node
// and rest in the supervisor's store of descriptors, so they survive the daemon and are on no disk. Used by overlay.
package crypt
