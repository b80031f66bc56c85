package networking

import (
	"context"
	"net"
	"strings"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/clusternet"
	"skein/agent/engine/containers"
	"skein/agent/engine/localnet"
	"skein/agent/engine/record"
	"skein/overlay"
	"skein/runtime/errkind"
)

// SetUp makes the container's network namespace and returns its path; empty means the node's own. Before it makes anything it records
// that there is something to clean, together with the addresses. The caller writes the record before the container runs.
func (nw *Service) SetUp(ctx context.Context, c *containers.Entry) (string, error) {
	r := c.Record()
	o, err := nw.sharesNetwork(r)
	if err != nil {
		return "", err
	}
	if host := r.HostConfig.NetworkMode == "host"; host || o != nil || r.Task != "" {
		if err := recordStart(c, r, func(r *record.Container) { r.State.Clean = false }); err != nil || host {
			return "", err
		}
		if o != nil {
			return nw.joinNetwork(ctx, o)
		}
		return nw.cfg.Driver.AddSandbox(ctx, r.Sandbox)
	}
	if err := nw.checkLinked(r); err != nil {
		return "", err
	}
	if r.Networks, err = nw.resolvePending(r.Networks); err != nil {
		return "", err
	}
	sb, nets, err := nw.cfg.Local.Allocate(clusternet.LocalPart(r))
	if attached := len(clusternet.Names(r)) > 0; attached && err == nil {
		defer nw.cfg.Attachments.Recorded(r.ID)
		err = nw.cfg.Attachments.Allocate(ctx, r, &sb, nets)
	}
	if err == nil {
		err = recordStart(c, r, func(r *record.Container) {
			r.State.Clean, r.Sandbox, r.Networks, r.Attached = false, sb, nets, len(sb.Legs) > 0
		})
	}
	if err != nil {
		nw.cfg.Local.Release(r.ID)
		return "", err
	}
	path, err := nw.cfg.Driver.AddSandbox(ctx, sb)
	if err == nil {
		if !r.State.StartedAt.IsZero() { // nothing that runs links to a container that never ran
			nw.updateLinksTo(r.ID)
		}
		nw.emitEndpoints(r, events.ActionConnect)
	}
	return path, err
}

// recordStart changes the record for a start. It writes at once only if the start claims something outside this node, such as a volume of a
// plugin or an address of the cluster. The next daemon finds a sandbox and a waiting process by their id.
func recordStart(c *containers.Entry, r record.Container, f func(*record.Container)) error {
	if len(r.Volumes) > 0 || r.Task == "" && len(clusternet.Names(r)) > 0 {
		return c.Update(f)
	}
	c.Note(f)
	return nil
}

// joinNetwork returns the namespace of a running container by its own name, not by a pid that may be another's by the time it is opened.
func (nw *Service) joinNetwork(ctx context.Context, o *containers.Entry) (string, error) {
	r := o.Record()
	if !r.State.Active() {
		return "", errkind.Conflict("cannot join network of a non running container: %s", r.ID)
	}
	next, err := nw.sharesNetwork(r)
	switch {
	case err != nil:
		return "", err
	case next != nil:
		return nw.joinNetwork(ctx, next)
	case r.HostConfig.NetworkMode == "host":
		return "", nil
	}
	return nw.cfg.Driver.AddSandbox(ctx, r.Sandbox) // idempotent
}

// sharesNetwork returns the container whose network r joins, or nil.
func (nw *Service) sharesNetwork(r record.Container) (*containers.Entry, error) {
	target, ok := strings.CutPrefix(string(r.HostConfig.NetworkMode), "container:")
	if !ok || r.Task != "" {
		return nil, nil
	}
	return nw.cfg.Containers.Find(target)
}

// NamespacePath is the file of the container's network namespace, for nsenter and the like.
func (nw *Service) NamespacePath(r record.Container) string {
	if r.State.Clean || r.Sandbox.ID == "" || r.HostConfig.NetworkMode.IsHost() {
		return ""
	}
	return nw.cfg.Driver.SandboxPath(r.Sandbox.ID)
}

// TearDown removes the sandbox and releases its addresses. Idempotent.
func (nw *Service) TearDown(ctx context.Context, c *containers.Entry) error {
	r := c.Record()
	if r.HostConfig.NetworkMode == "host" || strings.HasPrefix(string(r.HostConfig.NetworkMode), "container:") {
		return nil
	}
	if err := nw.cfg.Driver.RemoveSandbox(ctx, r.ID); err != nil {
		return err
	}
	if r.Task != "" {
		return nil
	}
	if !r.State.Clean && len(r.Sandbox.Bridges) > 0 {
		nw.emitEndpoints(r, events.ActionDisconnect)
	}
	nw.cfg.Local.Release(r.ID)
	return nil
}

// ClearAddresses forgets the addresses of the run; those of a task are its own for good.
func ClearAddresses(r *record.Container) {
	if r.Task != "" || r.HostConfig.NetworkMode == "host" || r.HostConfig.NetworkMode.IsContainer() {
		return
	}
	nets := map[string]*network.EndpointSettings{}
	for name, s := range r.Networks {
		w := localnet.RequestedEndpoint(s.NetworkID, s)
		for _, l := range r.Sandbox.Bridges {
			if m, err := net.ParseMAC(l.MAC); l.BridgeID == s.NetworkID && err == nil {
				w.MacAddress = network.HardwareAddr(m)
			} else if l.BridgeID == s.NetworkID { // it was none of the user's
				w.MacAddress = nil
			}
		}
		nets[name] = w
	}
	r.Networks, r.Sandbox = nets, overlay.Sandbox{}
}
