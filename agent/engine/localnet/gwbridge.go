package localnet

import (
	"context"
	"net/netip"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
	"skein/overlay"
)

// GatewayBridge is this node's network, of docker's name, by which ports of containers are published that are on networks of the cluster alone. It
// is made when it is needed first; who makes it before decides on its subnets and options, as with docker.
const GatewayBridge = "docker_gwbridge"

// GatewayNetwork returns the GatewayBridge, and makes it if need be.
func (n *Networks) GatewayNetwork(ctx context.Context) (*Network, error) {
	l, err := n.Find(GatewayBridge)
	if !cerrdefs.IsNotFound(err) {
		return l, err
	}
	// Containers of different networks meet here: they must not reach each other.
	_, err = n.Create(ctx, network.CreateRequest{Name: GatewayBridge, Driver: DriverBridge, EnableIPv6: new(true),
		Options: map[string]string{optICC: "false", optMasquerade: "true"}})
	if err != nil && !cerrdefs.IsConflict(err) { // somebody else was faster
		return nil, err
	}
	return n.Find(GatewayBridge)
}

// PublishByBridge leads a container that has no bridge, but a way out and ports to publish, over the gateway bridge instead of the node's block.
// r.Sandbox is what it had before.
func (n *Networks) PublishByBridge(ctx context.Context, r record.Container, sb *overlay.Sandbox) error {
	if !sb.Gateway4.IsValid() || len(sb.Bridges) > 0 || len(r.Bindings()) == 0 {
		return nil
	}
	l, err := n.GatewayNetwork(ctx)
	if err != nil {
		return err
	}
	var ep overlay.BridgeLeg
	if i := endpointOn(r.Sandbox, l.ID); i >= 0 {
		ep = r.Sandbox.Bridges[i]
	} else if ep, _, err = n.allocateEndpoint(r, network.EndpointSettings{NetworkID: l.ID}); err != nil {
		return err
	}
	ep.Names, ep.Links = nil, nil
	sb.Bridges, sb.Gateway4, sb.Gateway6 = []overlay.BridgeLeg{ep}, netip.Addr{}, netip.Addr{}
	return n.publish(r, sb, portsOf(r.Sandbox))
}

// OnGatewayBridge reports whether a sandbox's way out is the gateway bridge.
func (n *Networks) OnGatewayBridge(sb overlay.Sandbox) bool {
	l, err := n.Find(GatewayBridge)
	return err == nil && endpointOn(sb, l.ID) >= 0
}
