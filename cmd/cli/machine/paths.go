package machine

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"skein/manager/api/relayed"
	"skein/manager/api/site"
)

const clusterPort = 2377

// tryTCP connects from one machine to the cluster's port of others.
func tryTCP(ctx context.Context, from *host, to []*host) error {
	others := slices.DeleteFunc(slices.Clone(to), func(h *host) bool { return h == from })
	var targets []netip.AddrPort
	for _, h := range others {
		targets = append(targets, clusterPortAt(h.address))
	}
	results, err := from.shell.probe(ctx, targets...)
	if err != nil {
		return from.failed("test connectivity", err)
	}

	for _, h := range others {
		if results[clusterPortAt(h.address)] != open {
			err = errors.Join(err, blockedError{fmt.Errorf("machine %s cannot reach TCP %d of machine %s at %s", from, clusterPort, h, h.address)})
		}
	}
	return err
}

// isCalled reports whether other nodes connect to a machine's TCP port. The workers of an encrypted cluster are only called through the tunnel.
func (a *addition) isCalled(h *host) bool {
	n, _ := a.node(h.nodeID)
	return !a.encrypted || isManager(n) || slices.Contains(a.roles.promote, h)
}

// tryPaths tries TCP between the named machines and all, both ways, and has the nodes try their tunnels.
func (a *addition) tryPaths(ctx context.Context) error {
	a.print("Testing connectivity between the nodes")
	all := a.allHosts()
	err := each(all, func(from *host) error {
		var targets []*host
		for _, to := range all {
			promoted := slices.Contains(a.roles.promote, to)
			untried := slices.Contains(a.named, from) || slices.Contains(a.named, to) || promoted
			if a.isCalled(to) && untried {
				targets = append(targets, to)
			}
		}
		return tryTCP(ctx, from, targets)
	})
	if err == nil {
		err = a.refresh(ctx)
	}
	if err == nil && len(a.nodes) > 1 {
		err = a.cluster().tryTunnels(ctx, nodeIDs(a.named))
	}
	if err == nil {
		err = await(ctx, time.Minute, func(ctx context.Context) error {
			if err := a.readCluster(ctx); err != nil {
				return err
			}
			return a.checkEncryption()
		})
	}
	if err != nil {
		return fmt.Errorf("%w\nA new machine gets no tasks until it passes the connectivity test", err)
	}
	return nil
}

func nodeIDs(hosts []*host) (ids []string) {
	for _, h := range hosts {
		ids = append(ids, h.nodeID)
	}
	return ids
}

// warnOfRelays names machines whose UDP does not get to the manager.
func (a *addition) warnOfRelays(ctx context.Context) error {
	if !a.encrypted {
		return nil
	}
	paths, err := a.cluster().paths(ctx, a.via.nodeID)
	if err != nil {
		a.warn("it is not known whether traffic is relayed: %v", err)
	}
	if warning := relayed.ClosedPortWarning(paths); warning != "" {
		a.warn("%s", warning)
	}
	return nil
}

// warnOfAddresses says where nodes or visitors may not get through.
func (a *addition) warnOfAddresses(ctx context.Context) error {
	a.warnOfNATAddresses(ctx)
	return a.warnOfWebPorts(ctx)
}

func (a *addition) warnOfWebPorts(ctx context.Context) error {
	return each(a.named, func(h *host) error {
		if at := h.outside(ctx); site.Public(at) {
			for _, port := range h.shell.silentWebPorts(ctx, at) {
				a.warn("machine %s does not answer this computer on TCP %s: allow that port in the provider's firewall, or neither visitors nor Let's Encrypt can reach it", h, port)
			}
		}
		return nil
	})
}
