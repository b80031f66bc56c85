package member

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"

	"skein/agent"
	"skein/agent/cluster/offline"
)

// newGuard puts this node's exceptions from the recorded tables before a network.
func (m *Member) newGuard(network agent.Network, led func() bool, log *slog.Logger) *offline.Guard {
	return offline.New(offline.Config{
		Network: network, Silent: m.node.Network.Silent, Led: led, Logger: log,
		File: filepath.Join(m.agentDir(), "unreachable.json"), EndedFile: filepath.Join(m.agentDir(), "ended.json"),
	})
}

// keepNetworks applies the last tables for a node that has no agent, such as a locked manager. Its containers have outlived the last
// daemon, but their DNS server and wireguard-go have not. It is called with op held.
func (m *Member) keepNetworks() {
	// A machine that has rebooted must stay silent. It cannot say that its tasks have ended, so nodes without a leader would send them
	// connections again as soon as it answers through the tunnel.
	network, survived := m.node.Network.Surviving()
	if !survived {
		return
	}

	log := m.log.With("component", "agent")
	guard := m.newGuard(network, func() bool { return false }, log)
	ctx, cancel := context.WithCancel(m.life)

	var parts sync.WaitGroup
	parts.Go(func() { _ = guard.Run(ctx) }) // It fails only with ctx.
	parts.Go(func() {
		err := agent.ApplyLastTables(ctx, m.agentDir(), guard, log)
		if ctx.Err() == nil {
			log.Error("cannot restore the networks of this node's containers", "err", err)
		}
	})
	m.stopKeepingNetworks = func() {
		cancel()
		parts.Wait()
	}
}
