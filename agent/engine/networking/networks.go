package networking

import (
	"context"
	"strings"

	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/localnet"
	"skein/overlay"
)

// NetworkList returns the networks of this node, and those of the cluster that it has tables of, whose name is ref or whose id begins so.
func (nw *Service) NetworkList(_ context.Context, ref string) ([]network.Inspect, error) {
	meant := func(id, name string) bool { return name == ref || strings.HasPrefix(id, ref) }
	out := []network.Inspect{}
	endpoints := map[string]map[string]network.EndpointResource{} // by network and container
	for _, l := range nw.cfg.Local.List() {
		if meant(l.ID, l.Name) {
			in := nw.cfg.Local.Inspect(l)
			out, endpoints[l.ID] = append(out, in), in.Containers
		}
	}
	for _, c := range nw.cfg.Containers.All() {
		r := c.Record()
		for _, b := range r.Sandbox.Bridges {
			if on := endpoints[b.BridgeID]; on != nil && !r.State.Clean {
				on[r.ID] = network.EndpointResource{Name: r.Name, EndpointID: localnet.EndpointID(r.ID, b.BridgeID), MacAddress: network.HardwareAddr(overlay.StationOf(b)),
					IPv4Address: b.Addr4, IPv6Address: b.Addr6}
			}
		}
	}
	return append(out, nw.cfg.Attachments.List(meant)...), nil
}

// NetworkCreate makes a single-host network.
func (nw *Service) NetworkCreate(ctx context.Context, req network.CreateRequest) (network.CreateResponse, error) {
	id, err := nw.cfg.Local.Create(ctx, req)
	return network.CreateResponse{ID: id}, err
}

// NetworkRemove deletes a user-defined network that no container uses.
func (nw *Service) NetworkRemove(ctx context.Context, ref string) error {
	return nw.cfg.Local.Remove(ctx, ref)
}
