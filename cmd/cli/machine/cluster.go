package machine

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/route"
)

// Labels of nodes.
const (
	labelSSH       = "machine.ssh"        // where ssh logs in
	labelRebooting = route.LabelRebooting // its availability before a reboot that is under way
)

func nameOf(n swarm.Node) string { return printable.Line(cmp.Or(n.Description.Hostname, n.ID)) }

func isManager(n swarm.Node) bool { return n.Spec.Role == swarm.NodeRoleManager }

func addressOf(n swarm.Node) netip.Addr {
	if n.ManagerStatus != nil {
		if at, err := netip.ParseAddrPort(n.ManagerStatus.Addr); err == nil {
			return at.Addr()
		}
	}
	a, _ := netip.ParseAddr(n.Status.Addr) // invalid, then
	return a
}

// hostOf returns the machine of a node that was added by SSH.
func hostOf(n swarm.Node) (*host, error) {
	m, err := remote.Parse(n.Spec.Labels[labelSSH])
	if err != nil {
		return nil, fmt.Errorf(`it is not known how to log in at node %s: run "skein machine add USER@HOST" for it`, nameOf(n))
	}
	return &host{Machine: m, nodeID: n.ID, manages: isManager(n), address: addressOf(n)}, nil
}

// trouble says why a node does not do its part, or is nil.
func trouble(n swarm.Node) error {
	switch {
	case n.Status.State != swarm.NodeStateReady:
		return fmt.Errorf("node %s is %s", nameOf(n), n.Status.State)
	case isManager(n) != (n.ManagerStatus != nil), isManager(n) && n.ManagerStatus.Reachability != swarm.ReachabilityReachable:
		return fmt.Errorf("node %s is not a working %s yet", nameOf(n), n.Spec.Role)
	}
	return nil
}

// cluster is reached through one of its managers.
type cluster struct {
	*client.Client
	via *host
}

func through(manager *host) cluster { return cluster{manager.api(), manager} }

func (c cluster) nodes(ctx context.Context) (nodes []swarm.Node, _ error) {
	err := await(ctx, 20*time.Second, func(ctx context.Context) error { // an election may be under way
		r, err := c.NodeList(ctx, client.NodeListOptions{})
		nodes = r.Items
		return err
	})
	slices.SortFunc(nodes, func(a, b swarm.Node) int { return cmp.Compare(nameOf(a), nameOf(b)) })
	return nodes, c.via.failed("list the cluster's nodes", err)
}

// awaitNode waits until a node passes a check.
func (c cluster) awaitNode(ctx context.Context, id string, limit time.Duration, check func(swarm.Node) error) error {
	return await(ctx, limit, func(ctx context.Context) error {
		r, err := c.NodeInspect(ctx, id, client.NodeInspectOptions{})
		if err != nil {
			return err
		}
		return check(r.Node)
	})
}

// update changes a node, also one that changes meanwhile.
func (c cluster) update(ctx context.Context, id string, change func(*swarm.NodeSpec)) error {
	return c.awaitNode(ctx, id, 20*time.Second, func(n swarm.Node) error {
		if n.Spec.Labels == nil {
			n.Spec.Labels = map[string]string{}
		}
		change(&n.Spec)
		_, err := c.NodeUpdate(ctx, id, client.NodeUpdateOptions{Version: n.Version, Spec: n.Spec})
		return err
	})
}

func (c cluster) setRole(ctx context.Context, id string, role swarm.NodeRole) error {
	if err := c.update(ctx, id, func(s *swarm.NodeSpec) { s.Role = role }); err != nil {
		return err
	}
	return c.awaitNode(ctx, id, 2*time.Minute, trouble)
}

// awaitEmpty waits until no task runs on a node.
func (c cluster) awaitEmpty(ctx context.Context, id string, limit time.Duration) error {
	return await(ctx, limit, func(ctx context.Context) error {
		r, err := c.TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("node", id)})
		for _, t := range r.Items {
			if t.Status.State == swarm.TaskStateRunning {
				return fmt.Errorf(`task %s still runs: see "skein node ps %s"`, t.ID, id)
			}
		}
		return err
	})
}

// encrypts asks a manager whether its cluster encrypts all traffic.
func (h *host) encrypts(ctx context.Context) (bool, error) {
	var rows []endpoint.NetStatusRow
	err := h.get(ctx, endpoint.GetNetStatus.Path, &rows)
	return slices.ContainsFunc(rows, func(r endpoint.NetStatusRow) bool { return r.Encryption == "on" }), err
}

// openFirewalls opens the cluster's ports on the hosts to the nodes at the addresses, and to no others unless one calls out.
func openFirewalls(ctx context.Context, hosts []*host, addresses []netip.Addr, encrypted bool) error {
	return each(hosts, func(h *host) error {
		args := []string{"firewall"}
		if encrypted && mixed(addresses) {
			args = append(args, "any")
		}
		for _, a := range addresses {
			if a.IsValid() {
				args = append(args, a.WithZone("").String())
			}
		}
		return h.do(ctx, "change its firewall", args...)
	})
}

// listNodes asks the daemon that the command line names.
func listNodes(d daemon.Client, cmd *cobra.Command) (nodes []swarm.Node, _ error) {
	err := d.Get(cmd, "/nodes", &nodes)
	slices.SortFunc(nodes, func(a, b swarm.Node) int { return cmp.Compare(nameOf(a), nameOf(b)) })
	return nodes, err
}

// find returns the one node with a name, an id or a login.
func find(nodes []swarm.Node, name string) (swarm.Node, error) {
	found := slices.DeleteFunc(slices.Clone(nodes), func(n swarm.Node) bool {
		return name != n.ID && name != n.Description.Hostname && name != n.Spec.Labels[labelSSH]
	})
	if len(found) != 1 {
		return swarm.Node{}, fmt.Errorf(`%d machines are called %.100q: take a name from "skein machine ls", or an id from "skein node ls"`, len(found), name)
	}
	return found[0], nil
}

// managerBesides returns a working manager other than a node, if there is one that ssh reaches.
func managerBesides(nodes []swarm.Node, id string) *host {
	for _, n := range nodes {
		if h, err := hostOf(n); err == nil && n.ID != id && isManager(n) && trouble(n) == nil {
			return h
		}
	}
	return nil
}
