package machine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/site"
)

const clusterPort = 2377

// The machines' own ufw and firewalld are open by then.
const providerAdvice = "A firewall is in the way, most likely the provider's (a security group): allow TCP 2377 and UDP 51840 between the nodes, and without encryption also UDP 2377 and 4789"

// tryTCP connects from one machine to the cluster's port of others.
func tryTCP(ctx context.Context, from *host, to []*host) error {
	var addresses []string
	for _, h := range to {
		if h != from {
			addresses = append(addresses, h.address.String())
		}
	}
	closed, err := from.closed(ctx, strconv.Itoa(clusterPort), addresses...)
	for _, h := range to {
		if slices.Contains(closed, h.address.String()) {
			err = errors.Join(err, fmt.Errorf("machine %s does not reach TCP %d of machine %s at %s\n  %s", from, clusterPort, h, h.address, providerAdvice))
		}
	}
	return err
}

// tryPaths tries TCP between the named machines and all, both ways, and has the nodes try their tunnels.
func (p *plan) tryPaths(ctx context.Context, c cluster, all []*host) error {
	named := p.hosts
	uncalled := func(h *host) bool {
		return p.encrypted && h != p.entry && !p.manages(h) && !slices.Contains(p.promoted, h)
	} // but through the tunnel
	err := each(all, func(h *host) error {
		to := named
		if slices.Contains(named, h) {
			to = all
		}
		return tryTCP(ctx, h, slices.DeleteFunc(slices.Clone(to), uncalled))
	})
	if err != nil {
		return err
	}
	if len(all) == 1 {
		return nil
	}
	if err = c.makeTunnels(ctx); err == nil {
		err = await(ctx, 10*time.Second, func(ctx context.Context) error { return tryTunnels(ctx, c.via, named) })
	}
	return errors.Join(err, c.removeProbe(context.WithoutCancel(ctx)))
}

// relayed warns of machines whose UDP does not get to the manager. They work, only slower.
func (p *plan) relayed(ctx context.Context) (warnings []string) {
	var paths []endpoint.NetPath
	if !p.encrypted {
		return nil
	}
	if err := p.entry.get(ctx, endpoint.GetNetPaths.Path+"?node="+p.entry.nodeID, &paths); err != nil {
		return []string{err.Error()}
	}
	for _, path := range paths {
		if path.Relay != "" {
			warnings = append(warnings, printable.Line(fmt.Sprintf("nothing passes UDP %d between %s and %s, so a manager relays their traffic, which is slower: "+
				"allow that port in the provider's firewall (a security group)", api.CryptPort, path.From, path.To)))
		}
	}
	return warnings
}

// probeService has no task, and publishes a port: nodes have tunnels to each other only while something does.
const probeService = "skein-machine-paths"

func (c cluster) removeProbe(ctx context.Context) error {
	if _, err := c.ServiceRemove(ctx, probeService, client.ServiceRemoveOptions{}); !errdefs.IsNotFound(err) {
		return c.via.failed("remove the service "+probeService, err)
	}
	return nil
}

// makeTunnels returns when each node that reports has a tunnel to each other.
func (c cluster) makeTunnels(ctx context.Context) error {
	tables := func(ctx context.Context) (wanted, applied uint64, err error) {
		var rows []endpoint.NetStatusRow
		err, applied = c.via.get(ctx, "/skein/net/status", &rows), math.MaxUint64
		for _, r := range rows {
			if r.Table == api.MeshTable && r.Live {
				wanted, applied = max(wanted, r.Desired), min(applied, r.Applied)
			}
		}
		return wanted, applied, err
	}
	if err := c.removeProbe(ctx); err != nil { // of a run that was killed
		return err
	}
	before, _, err := tables(ctx)
	if err != nil {
		return err
	}
	_, err = c.ServiceCreate(ctx, client.ServiceCreateOptions{Spec: swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: probeService},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "localhost/none"}},
		Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64)}},
		EndpointSpec: &swarm.EndpointSpec{Ports: []swarm.PortConfig{{TargetPort: 9}}},
	}})
	if err != nil {
		return c.via.failed("create the service "+probeService, err)
	}
	return await(ctx, time.Minute, func(ctx context.Context) error {
		wanted, applied, err := tables(ctx)
		if err == nil && (wanted == before || applied < wanted) {
			err = errors.New(`the nodes do not set up their tunnels: see "skein net status"`)
		}
		return err
	})
}

func tryTunnels(ctx context.Context, manager *host, named []*host) error {
	var nodes []endpoint.NetCheckNode
	err := manager.get(ctx, "/skein/net/check", &nodes)
	blocked := false
	for _, n := range nodes {
		i := slices.IndexFunc(named, func(h *host) bool { return h.nodeID == n.NodeID })
		if i < 0 {
			continue
		}
		if n.Err != "" {
			err = errors.Join(err, named[i].failed("check its network", errors.New(n.Err)))
		}
		for _, d := range n.Differences {
			err = errors.Join(err, fmt.Errorf("machine %s: %s %s: %s", named[i], d.Kind, d.Object, d.State))
			blocked = blocked || d.Kind == "tunnel"
		}
	}
	if blocked {
		return fmt.Errorf("%w\n  %s", err, providerAdvice)
	}
	return err
}

// tryWebPorts connects from this computer. Nothing listens before the first route, so a refusal is good, and silence is a firewall.
func tryWebPorts(ctx context.Context, hosts []*host) (warnings []string) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, h := range hosts {
		for _, port := range []string{"80", "443"} {
			all.Go(func() {
				at := h.outside(ctx)
				if !site.Public(at) {
					return
				}
				conn, err := (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, "tcp", net.JoinHostPort(at.String(), port))
				if err == nil {
					conn.Close()
				} else if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
					mu.Lock()
					defer mu.Unlock()
					warnings = append(warnings, printable.Line(fmt.Sprintf("machine %s does not answer this computer on TCP %s: allow that port in the provider's firewall, or no visitor and no CA gets there", h, port)))
				}
			})
		}
	}
	all.Wait()
	slices.Sort(warnings)
	return warnings
}
