package networking

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/moby/moby/api/types/network"

	"skein/agent"
	"skein/agent/engine/clusternet"
	"skein/agent/engine/containers"
	"skein/agent/engine/localnet"
	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/runtime/errkind"
)

// SetTables turns the cluster's tables into the overlay's configuration and applies it (agent.Network).
func (nw *Service) SetTables(ctx context.Context, t agent.Tables) map[string]error {
	nw.cfg.Attachments.NoteTables(t)
	cfg, bad := nw.translator.Translate(t)
	applied, err := nw.cfg.Driver.Set(ctx, cfg)
	if err != nil {
		all := map[string]error{api.MeshTable: err}
		for id := range t.Networks {
			all[id] = err
		}
		return all
	}
	for id, err := range applied {
		if err != nil {
			bad[id] = err
		}
	}
	return bad
}

// disconnectCluster takes a container off a network of the cluster. What the network is follows from the container's record: the managers need
// not answer, and the network may be gone.
func (nw *Service) disconnectCluster(ctx context.Context, ref string, req network.DisconnectRequest) (bool, error) {
	c, err := nw.cfg.Containers.Find(req.Container)
	if err != nil {
		n, _ := nw.cfg.Attachments.Find(ctx, ref)
		return n != nil, err
	}
	name := clusternet.NameOf(c.Record(), ref)
	if name == "" {
		n, err := nw.cfg.Attachments.Find(ctx, ref)
		if n != nil {
			err = errkind.Denied("container %s is not connected to network %s", c.Record().ID, n.Name)
		}
		return err != nil, err
	}
	if err := c.Acquire(); err != nil {
		return true, err
	}
	defer c.Op.Unlock()
	r := c.Record()
	s := r.Networks[name]
	if s == nil {
		return true, errkind.Denied("container %s is not connected to network %s", r.ID, name)
	}
	return true, nw.disconnect(ctx, c, &localnet.Network{ID: s.NetworkID, Name: name, Driver: driverOverlay})
}

const driverOverlay = "overlay"

// LeaveNetworks disconnects running standalone containers from cluster networks, because the node leaves the cluster. Stopped ones
// keep the setting, and their next start reports what is missing.
func (nw *Service) LeaveNetworks(ctx context.Context) error {
	var errs []error
	for _, c := range nw.cfg.Containers.All() {
		if r := c.Record(); r.Task == "" && r.State.Active() && len(clusternet.Names(r)) > 0 {
			errs = append(errs, nw.leaveNetworks(ctx, c))
		}
	}
	return errors.Join(errs...)
}

func (nw *Service) leaveNetworks(ctx context.Context, c *containers.Entry) error {
	if err := c.Acquire(); err != nil {
		return nil // removed meanwhile
	}
	defer c.Op.Unlock()
	r := c.Record()
	nets := maps.Clone(r.Networks)
	for _, name := range clusternet.Names(r) {
		delete(nets, name)
	}
	if err := nw.setNetworks(ctx, c, nets); err != nil {
		return fmt.Errorf("disconnect container %s from cluster networks: %w", r.Name, err)
	}
	return nil
}

// Readdress gives a running container the addresses that the managers have for it. They change when it gains or loses its gateway, or when
// the node was removed from the cluster and joined again.
func (nw *Service) Readdress(ctx context.Context, rec *api.AttachmentRecord) error {
	c := nw.cfg.Containers.ByID(rec.Id)
	if c == nil || c.Acquire() != nil {
		return nil // removed meanwhile
	}
	defer c.Op.Unlock()
	old := c.Record()
	next, changed, err := nw.cfg.Attachments.Reassigned(ctx, old, rec)
	if err != nil || !changed {
		return err
	}
	if err := c.Update(func(r *record.Container) { r.Sandbox, r.Networks = next.Sandbox, next.Networks }); err != nil {
		return err
	}
	if _, err := nw.cfg.Driver.AddSandbox(ctx, next.Sandbox); err != nil {
		return err
	}
	return nw.refreshNetworkFiles(old, next)
}
