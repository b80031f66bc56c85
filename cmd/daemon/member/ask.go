package member

import (
	"context"
	"encoding/json"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/registry"

	"skein/manager/api"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// What the engine asks of the cluster (clusternet.Cluster): on a manager in this process, on a worker any manager, with the node's certificate.

// askAgain is the pause before another manager is asked; an election, or a daemon that is just starting, has time until the caller's ctx ends.
const askAgain = 200 * time.Millisecond

// askTry bounds how long one manager may take: it may be cut off, or wait for an election that does not come.
const askTry = 6 * time.Second

// registryAuthWait bounds how long a pull waits for managers that do not answer.
const registryAuthWait = 15 * time.Second

// NodeNetworks lists the networks that concern this node.
func (c *Cluster) NodeNetworks(ctx context.Context) ([]network.Inspect, error) {
	var out []network.Inspect
	err := c.ask(ctx, func(node string, ctl api.ControlClient) error {
		out = nil
		list := func(ctx context.Context, r *api.ListRequest) (*api.Objects, error) {
			return ctl.ListNodeNetworks(ctx, &api.NodeNetworksRequest{NodeId: node, After: r.After, PageBytes: r.PageBytes})
		}
		return api.EachPage(ctx, &api.ListRequest{}, list, func(objects [][]byte) error {
			for _, raw := range objects {
				var n network.Inspect
				if err := json.Unmarshal(raw, &n); err != nil {
					return err
				}
				out = append(out, n)
			}
			return nil
		})
	})
	return out, err
}

// NodeNetwork is the network of the cluster that a name, id or unique id prefix means.
func (c *Cluster) NodeNetwork(ctx context.Context, ref string) (n network.Inspect, err error) {
	err = c.ask(ctx, func(node string, ctl api.ControlClient) error {
		reply, err := ctl.ListNodeNetworks(ctx, &api.NodeNetworksRequest{NodeId: node, Ref: ref})
		if err != nil {
			return err
		}
		if len(reply.Json) != 1 {
			return errkind.NotFound("network %s not found", ref)
		}
		return json.Unmarshal(reply.Json[0], &n)
	})
	return n, err
}

// Attach sets and removes what containers of this node hold of the cluster's networks.
func (c *Cluster) Attach(ctx context.Context, r *api.AttachRequest) (reply *api.AttachReply, err error) {
	err = c.ask(ctx, func(node string, ctl api.ControlClient) (err error) {
		r.NodeId = node
		for _, w := range r.Set {
			w.NodeId = node
		}
		reply, err = ctl.Attach(ctx, r)
		return err
	})
	return reply, err
}

// AwaitNetworks returns when this node's network has the container as an endpoint of the networks.
func (c *Cluster) AwaitNetworks(ctx context.Context, container string, networks []string, gateway bool) error {
	n := c.current()
	if n == nil {
		return errNotPart
	}
	return n.agent.AwaitNetworks(ctx, container, networks, gateway)
}

// RegistryAuth asks for the cluster's credential for the registry of an image, anew for each pull: it may last for hours only. It is
// nil where the cluster has none. Workers need a task with an image from that registry.
func (c *Cluster) RegistryAuth(ctx context.Context, image string) (*registry.AuthConfig, error) {
	if !c.Member() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, registryAuthWait)
	defer cancel()
	var raw []byte
	err := c.ask(ctx, func(node string, ctl api.ControlClient) error {
		reply, err := ctl.GetRegistryAuth(ctx, &api.RegistryAuthRequest{NodeId: node, Image: image})
		raw = reply.GetJson()
		return err
	})
	if err != nil || len(raw) == 0 {
		return nil, err
	}
	a := &registry.AuthConfig{}
	return a, json.Unmarshal(raw, a)
}

// ask calls f with a client of a manager until one answers or ctx ends. f must be safe to repeat.
func (c *Cluster) ask(ctx context.Context, f func(node string, ctl api.ControlClient) error) error {
	for {
		try, cancel := context.WithTimeout(ctx, askTry)
		err := c.askOnce(try, f)
		cancel()
		if err == nil || !errdefs.IsUnavailable(err) && !errdefs.IsDeadlineExceeded(err) || !c.Member() {
			return err
		}
		if backoff.Sleep(ctx, askAgain) != nil {
			return err
		}
	}
}

func (c *Cluster) askOnce(ctx context.Context, f func(node string, ctl api.ControlClient) error) error {
	n := c.current()
	if n == nil {
		return errNotPart
	}
	if n.control != nil {
		return f(n.id.NodeID(), n.control)
	}
	conn, err := n.dialAnyManager(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return api.FromGRPC(f(n.id.NodeID(), api.NewControlClient(conn)))
}
