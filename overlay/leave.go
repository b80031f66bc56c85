package overlay

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"skein/overlay/netns"
)

// Leave removes what belongs to the cluster: overlay networks, the mesh, its rules and table. Sandboxes lose those endpoints; bridges stay.
func (d *Driver) Leave(ctx context.Context) error {
	err := d.reaper.WaitAll(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := errors.Join(err, d.leave()); err != nil {
		return fmt.Errorf("remove the cluster's networks from this node: %w", err)
	}
	return nil
}

func (d *Driver) leave() error {
	d.operations++
	err := errors.Join(d.networks.removeAll(), d.mesh.remove())
	if d.host.IPv6 && !d.bridges.ForwardsIPv6() {
		err = errors.Join(err, d.settings.Restore6())
	}
	err = errors.Join(err, d.settings.Restore4(d.bridges.Len() > 0), d.encryption.remove())
	for _, b := range d.sandboxes {
		b.spec.Legs, b.spec.Gateway4, b.spec.Gateway6 = nil, netip.Addr{}, netip.Addr{}
	}
	clear(d.waiting)
	d.have, d.cfg = false, Config{}
	d.census = census{}
	err = errors.Join(err, d.passFirewalls(true))
	d.resolver.update()
	return err
}

// Teardown removes everything of ours from this node: sandboxes, networks, the mesh, bridges, rules and tables. It works without any
// memory of what was made, so it also cleans up after a driver that died. Kernel settings of the node become what they were.
func (d *Driver) Teardown(ctx context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	ids, _, err := d.dir.List()
	var all []*netns.Removal
	for _, id := range ids {
		p, e := d.dismiss(ctx, id)
		err = errors.Join(err, e)
		all = append(all, p)
	}
	_, e := d.reaper.DeleteNow(all)
	err = errors.Join(err, e, d.bridges.Teardown(), d.leave()) // bridges first, or leave keeps the settings that they need
	clear(d.sandboxes)
	if err != nil {
		return fmt.Errorf("remove networks of this node: %w", err)
	}
	return nil
}
