package networking

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/clusternet"
	"skein/agent/engine/containers"
	"skein/agent/engine/localnet"
	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// NetworkConnect attaches a container, running or not, to a further network of this node or of the cluster.
func (nw *Service) NetworkConnect(ctx context.Context, ref string, req network.ConnectRequest) error {
	n, err := nw.cfg.Attachments.Find(ctx, ref)
	if err != nil {
		return err
	}
	var l *localnet.Network
	if n != nil {
		l = &localnet.Network{ID: n.ID, Name: n.Name, Driver: driverOverlay}
	} else if l, err = nw.cfg.Local.Find(ref); err != nil {
		return err
	}
	c, err := nw.cfg.Containers.Acquire(req.Container)
	if err != nil {
		return err
	}
	defer c.Op.Unlock()
	r := c.Record()
	if err := changeable(r, l); err != nil {
		return err
	}
	if _, ok := r.Networks[l.Name]; ok && r.State.Active() { // else the new settings replace the old
		return errkind.Denied("endpoint with name %s already exists in network %s", r.Name, l.Name)
	}
	s := cmp.Or(req.EndpointConfig, &network.EndpointSettings{})
	if n != nil {
		s, err = clusternet.CheckEndpoint(n, s)
	} else {
		s, err = l.CheckEndpoint(s)
	}
	if err != nil {
		return err
	}
	nets := maps.Clone(r.Networks)
	if nets == nil {
		nets = map[string]*network.EndpointSettings{}
	}
	delete(nets, "none") // the mode of a container that had no network
	nets[l.Name] = s
	if err := nw.setNetworks(ctx, c, nets); err != nil {
		return err
	}
	nw.cfg.Events.EmitEndpoint(l, r.ID, events.ActionConnect)
	return nil
}

// NetworkDisconnect takes a container off a network.
func (nw *Service) NetworkDisconnect(ctx context.Context, ref string, req network.DisconnectRequest) error {
	if done, err := nw.disconnectCluster(ctx, ref, req); done {
		return err
	}
	c, err := nw.cfg.Containers.Acquire(req.Container)
	if err != nil {
		return err
	}
	defer c.Op.Unlock()
	r := c.Record()
	l, err := nw.cfg.Local.Find(ref)
	if s := r.Networks[ref]; s != nil && err != nil { // the network is gone or never existed, and keeps the container from starting
		l = &localnet.Network{ID: s.NetworkID, Name: ref}
	} else if err != nil {
		return err
	}
	return nw.disconnect(ctx, c, l)
}

// disconnect takes a container off the network l. The caller holds c.Op.
func (nw *Service) disconnect(ctx context.Context, c *containers.Entry, l *localnet.Network) error {
	r := c.Record()
	if err := changeable(r, l); err != nil {
		return err
	}
	if _, ok := r.Networks[l.Name]; !ok {
		return errkind.Denied("container %s is not connected to network %s", r.ID, l.Name)
	}
	nets := maps.Clone(r.Networks)
	delete(nets, l.Name)
	if err := nw.setNetworks(ctx, c, nets); err != nil {
		return err
	}
	nw.cfg.Events.EmitEndpoint(l, r.ID, events.ActionDisconnect)
	return nil
}

// Renamed makes a running container answer to its new name on the networks that users made. The caller holds c.Op.
func (nw *Service) Renamed(ctx context.Context, c *containers.Entry, old string) error {
	r := c.Record()
	if r.Attached {
		nw.cfg.Attachments.Changed()
	}
	sb, nets := r.Sandbox, maps.Clone(r.Networks)
	sb.Bridges = slices.Clone(sb.Bridges)
	changed := false
	for i := range sb.Bridges {
		l := &sb.Bridges[i]
		if len(l.Names) == 0 || l.Names[0] != old {
			continue
		}
		changed = true
		l.Names = append([]string{r.Name}, l.Names[1:]...)
		for name, s := range nets {
			if s.NetworkID == l.BridgeID {
				renamed := *s
				renamed.DNSNames = l.Names
				nets[name] = &renamed
			}
		}
	}
	if !changed || !r.State.Active() {
		return nil // a start gives the names anew
	}
	if err := c.Update(func(r *record.Container) { r.Sandbox, r.Networks = sb, nets }); err != nil {
		return err
	}
	_, err := nw.cfg.Driver.AddSandbox(context.WithoutCancel(ctx), sb)
	return err
}

// changeable refuses containers whose networks are not theirs to choose.
func changeable(r record.Container, l *localnet.Network) error {
	switch {
	case r.Task != "":
		return errkind.Denied("container %s belongs to a service: change the service's networks", r.Name)
	case r.HostConfig.NetworkMode.IsHost() || l.Driver == "host":
		return errkind.Denied("container cannot be disconnected from host network or connected to host network")
	case r.HostConfig.NetworkMode.IsContainer():
		return errkind.Denied("container sharing network namespace with another container or host cannot be connected to any other network")
	case l.Driver == "null":
		return errkind.Denied("container cannot be connected to network %s", l.Name)
	}
	return nil
}

// setNetworks gives a container the networks. A running one keeps its namespace and the addresses of those that stay. The caller holds c.Op.
func (nw *Service) setNetworks(ctx context.Context, c *containers.Entry, nets map[string]*network.EndpointSettings) error {
	old := c.Record()
	if !old.State.Active() {
		if old.Attached {
			defer nw.cfg.Attachments.Changed()
		}
		return c.Update(func(r *record.Container) { r.Networks = nets })
	}
	next := old
	next.Networks = maps.Clone(nets)
	sb, joined, err := nw.cfg.Local.Reallocate(old.Sandbox, clusternet.LocalPart(next))
	maps.Copy(next.Networks, joined)
	if err == nil && len(clusternet.Names(old))+len(clusternet.Names(next)) > 0 {
		defer nw.cfg.Attachments.Recorded(old.ID)
		err = nw.cfg.Attachments.Allocate(ctx, next, &sb, next.Networks)
	}
	if err == nil {
		next.Sandbox, next.Attached = sb, old.Attached || len(sb.Legs) > 0
		// Recorded first: a crash in between is mended when the container is adopted.
		err = c.Update(func(r *record.Container) {
			r.Sandbox, r.Networks, r.Attached = next.Sandbox, next.Networks, next.Attached
		})
	}
	if err == nil {
		if _, err = nw.cfg.Driver.AddSandbox(ctx, sb); err != nil {
			_, back := nw.cfg.Driver.AddSandbox(context.WithoutCancel(ctx), old.Sandbox)
			err = errors.Join(err, back, c.Update(func(r *record.Container) { r.Sandbox, r.Networks = old.Sandbox, old.Networks }))
		}
	}
	kept, ports := next.Networks, next.Published()
	if err != nil {
		kept, ports = old.Networks, old.Published()
	}
	nw.cfg.Local.RetainPorts(old.ID, ports)
	for _, nets := range []map[string]*network.EndpointSettings{old.Networks, next.Networks} {
		for name, s := range nets {
			if _, ok := kept[name]; !ok {
				nw.cfg.Local.Leave(s.NetworkID, old.ID)
			}
		}
	}
	if err != nil {
		return err
	}
	return nw.refreshNetworkFiles(old, next)
}

// emitEndpoints publishes an event for each of the container's local networks.
func (nw *Service) emitEndpoints(r record.Container, action events.Action) {
	for _, name := range slices.Sorted(maps.Keys(r.Networks)) {
		if l, err := nw.cfg.Local.Find(r.Networks[name].NetworkID); err == nil {
			nw.cfg.Events.EmitEndpoint(l, r.ID, action)
		}
	}
}
