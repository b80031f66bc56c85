package networking

import (
	"context"

	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/localnet"
	"skein/overlay"
)

// NetworkList returns the networks of this node, and those of the cluster that it has tables of.
func (nw *Service) NetworkList(context.Context) ([]network.Inspect, error) {
	out := []network.Inspect{}
	for _, l := range nw.cfg.Local.List() {
		out = append(out, nw.inspectNetwork(l))
	}
	return append(out, nw.cfg.Attachments.List()...), nil
}

func (nw *Service) inspectNetwork(l *localnet.Network) network.Inspect {
	in := nw.cfg.Local.Inspect(l)
	for _, c := range nw.cfg.Containers.All() {
		r := c.Record()
		for _, b := range r.Sandbox.Bridges {
			if b.BridgeID == l.ID && !r.State.Clean {
				in.Containers[r.ID] = network.EndpointResource{Name: r.Name, EndpointID: localnet.EndpointID(r.ID, l.ID), MacAddress: network.HardwareAddr(overlay.StationOf(b)),
					IPv4Address: b.Addr4, IPv6Address: b.Addr6}
			}
		}
	}
	return in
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
