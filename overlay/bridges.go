package overlay

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/containerd/errdefs"

	"skein/overlay/bridge"
)

// The types that describe single-host networks. Package bridge documents them.
type (
	Bridge      = bridge.Network
	BridgeLeg   = bridge.Endpoint
	GatewayMode = bridge.GatewayMode
	Macvlan     = bridge.Macvlan
	HostPort    = bridge.HostPort
	DNSLink     = bridge.DNSLink
)

// Modes of a bridge's gateway.
const (
	ModeRouted      = bridge.ModeRouted
	ModeUnprotected = bridge.ModeUnprotected
)

// StationOf returns the MAC address that an endpoint on a single-host network gets.
func StationOf(l BridgeLeg) net.HardwareAddr { return l.HardwareAddr() }

// WayOut returns the index of the endpoint that gives the default route of a family, or -1.
func WayOut(bridges map[string]Bridge, endpoints []BridgeLeg, six bool) int {
	return bridge.DefaultRoute(bridges, endpoints, six)
}

// SetBridges makes the node have exactly these single-host networks. Bridges of ours that are not listed are deleted.
func (d *Driver) SetBridges(ctx context.Context, bridges []Bridge) error {
	want := map[string]Bridge{}
	for _, b := range bridges {
		if err := b.Validate(); err != nil {
			return fmt.Errorf("local network %s: %w: %w", b.ID, err, errdefs.ErrInvalidArgument)
		}
		want[b.ID] = b
	}
	// A bridge that goes may have endpoints on their way out. One that cannot be deleted is reported by Check, and is no obstacle.
	if err := d.reaper.WaitAll(ctx); err != nil && ctx.Err() != nil {
		return fmt.Errorf("bridge networks: %w", err)
	}
	return d.step(func() error { return errors.Join(d.bridges.Set(want), d.bridgesChanged()) })
}

// AddBridge adds a new single-host network to those of SetBridges. After an error, RemoveBridge deletes what there is of it.
func (d *Driver) AddBridge(b Bridge) error {
	if err := b.Validate(); err != nil {
		return fmt.Errorf("local network %s: %w: %w", b.ID, err, errdefs.ErrInvalidArgument)
	}
	return d.step(func() error { return errors.Join(d.bridges.Add(b), d.passFirewalls(false)) })
}

// RemoveBridge deletes a single-host network that no sandbox uses.
func (d *Driver) RemoveBridge(ctx context.Context, id string) error {
	_ = d.reaper.WaitAll(ctx) // see SetBridges
	return d.step(func() error { return errors.Join(d.bridges.Remove(id), d.passFirewalls(false)) })
}

// bridgesChanged updates what depends on the single-host networks: flows, firewalls and DNS.
func (d *Driver) bridgesChanged() error {
	err := errors.Join(d.mesh.endStale(), d.passFirewalls(false))
	d.resolver.update()
	return err
}

// applyBridgePorts publishes the ports of the sandboxes, and ends flows that still go to former targets.
func (d *Driver) applyBridgePorts() error {
	return errors.Join(d.bridges.ApplyPorts(), d.mesh.endStale())
}
