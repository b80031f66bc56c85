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
	for _, l := range nw.cfg.Local.Matching(ref) {
		out = append(out, nw.inspectLocal(l))
	}
	return append(out, nw.cfg.Attachments.List(meant)...), nil
}

func (nw *Service) inspectLocal(l *localnet.Network) network.Inspect {
	in := nw.cfg.Local.Inspect(l)
	for _, id := range nw.cfg.Local.Holders(l.ID) {
		c := nw.cfg.Containers.ByID(id)
		if c == nil { // a step of a build
			continue
		}
		r := c.Record()
		for _, b := range r.Sandbox.Bridges {
			if b.BridgeID == l.ID && !r.State.Clean {
				in.Containers[id] = network.EndpointResource{Name: r.Name, EndpointID: localnet.EndpointID(id, l.ID), MacAddress: network.HardwareAddr(overlay.StationOf(b)),
					IPv4Address: b.Addr4, IPv6Address: b.Addr6}
			}
		}
	}
	return in
}

// NetworkCreate makes a single-host network.
func (nw *Service) NetworkCreate(ctx context.Context, req network.CreateRequest) (network.CreateResponse, error) {
	id, err := nw.cfg.Local.Create(ctx, req)
	made := network.CreateResponse{ID: id}
	if l, gone := nw.cfg.Local.Find(id); gone == nil {
		made.Warning = l.Warning()
	}
	return made, err
}

// NetworkRemove deletes a user-defined network that no container uses.
func (nw *Service) NetworkRemove(ctx context.Context, ref string) error {
	nw.cleanEnded(ctx, ref)
	return nw.cfg.Local.Remove(ctx, ref)
}
