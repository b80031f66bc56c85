package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/daemon"
	"skein/manager/api/printable"
	"skein/manager/api/route"
	"skein/manager/api/whois"
)

// Labels of nodes. All but the first let the next run go on where a command was cut off.
const (
	labelSSH       = daemon.LabelSSH      // the login of whoever added or moved it
	labelJoining   = "machine.joining"    // it is paused until its paths have passed
	labelLeaving   = "machine.leaving"    // the ID of its machine, which has handed over its data
	labelReplaces  = "machine.replaces"   // the ID, name and login of the node whose place it took
	labelRebooting = route.LabelRebooting // its availability before a reboot that is under way
	labelBoot      = "machine.boot"       // its boot ID before that reboot
)

var errNoSuchMachine = errors.New("the cluster has no such machine")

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

func isReady(n swarm.Node) bool { return n.Status.State == swarm.NodeStateReady }

func isTooOld(n swarm.Node) bool { return whois.IsOldVersion(n.Description.Engine.EngineVersion) }

// isHeldForAge reports whether a worker keeps its tasks, but gets no new ones until it is upgraded.
func isHeldForAge(n swarm.Node) bool { return n.Status.State == swarm.NodeStateUnknown && isTooOld(n) }

func isLeader(n swarm.Node) bool { return n.ManagerStatus != nil && n.ManagerStatus.Leader }

// isJoining reports whether a node still waits for its paths to pass. A node gets its labels
// only after it has joined, so a paused node without them counts too.
func isJoining(n swarm.Node) bool {
	paused := n.Spec.Availability == swarm.NodeAvailabilityPause
	return paused && (n.Spec.Labels[labelJoining] != "" || n.Spec.Labels[labelSSH] == "")
}

// isDrainedForReboot reports whether a node is as an unfinished reboot has left it.
// Once its owner has ended the drain, the labels of that reboot are void.
func isDrainedForReboot(s swarm.NodeSpec) bool {
	return s.Labels[labelRebooting] != "" && s.Availability == swarm.NodeAvailabilityDrain
}

// trouble says why a node does not do its part, or is nil.
func trouble(n swarm.Node) error {
	switch {
	case n.Status.State != swarm.NodeStateReady:
		return nodeDownError{fmt.Errorf("node %s is %s", nameOf(n), n.Status.State)}
	case isManager(n) != (n.ManagerStatus != nil), isManager(n) && n.ManagerStatus.Reachability != swarm.ReachabilityReachable:
		return fmt.Errorf("node %s is not a working %s yet", nameOf(n), n.Spec.Role)
	}
	return nil
}

func (p *planner) node(id string) (swarm.Node, bool) {
	for _, n := range p.nodes {
		if n.ID == id {
			return n, true
		}
	}
	return swarm.Node{}, false
}

// nodesCalled returns the nodes with a name, an ID or a login.
func (p *planner) nodesCalled(name string) (found []swarm.Node) {
	for _, n := range p.nodes {
		names := []string{n.ID, n.Description.Hostname, n.Spec.Labels[labelSSH], p.context.logins[n.ID].String()}
		if name != "" && slices.Contains(names, name) {
			found = append(found, n)
		}
	}
	return found
}

// find returns the one node with a name, an ID or a login.
func (p *planner) find(name string) (swarm.Node, error) {
	switch found := p.nodesCalled(name); len(found) {
	case 0:
		return swarm.Node{}, fmt.Errorf(`%.100q: %w: see "skein machine ls"`, name, errNoSuchMachine)
	case 1:
		return found[0], nil
	default:
		return swarm.Node{}, fmt.Errorf(`%d machines are called %.100q: take an ID from "skein node ls"`, len(found), name)
	}
}

// awaitNode waits until a node passes a check.
func (p *planner) awaitNode(ctx context.Context, id string, limit time.Duration, check func(swarm.Node) error) error {
	return await(ctx, limit, func(ctx context.Context) error {
		nodes, err := p.cluster().nodes(ctx)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if n.ID == id {
				return check(n)
			}
		}
		return fmt.Errorf("node %s is not in the cluster", id)
	})
}

// updateNode changes a node, also one that changes meanwhile. The change must be safe to repeat.
func (p *planner) updateNode(ctx context.Context, id string, change func(*swarm.NodeSpec)) error {
	return p.awaitNode(ctx, id, electionLimit, func(n swarm.Node) error {
		if n.Spec.Labels == nil {
			n.Spec.Labels = map[string]string{}
		}
		change(&n.Spec)
		return p.cluster().updateNode(ctx, n)
	})
}

// drainLimit is for the tasks of a node to move or stop.
const drainLimit = 10 * time.Minute

// awaitEmpty waits until no task runs on a node.
func (p *planner) awaitEmpty(ctx context.Context, id string) error {
	return await(ctx, drainLimit, func(ctx context.Context) error {
		count, err := p.cluster().runningTasks(ctx, id)
		if count > 0 {
			return fmt.Errorf(`tasks still run there: see "skein node ps %s"`, id)
		}
		return err
	})
}

// removeNode deletes a node's record. The cluster refuses that until it has marked the node down.
func (p *planner) removeNode(ctx context.Context, n swarm.Node, force bool) error {
	err := await(ctx, electionLimit, func(ctx context.Context) error {
		if err := p.readCluster(ctx); err != nil {
			return err
		}
		now, listed := p.node(n.ID)
		if !listed {
			return nil
		}
		// A machine may come back while its owner reads the plan, and force would throw it out.
		if isReady(now) {
			return errors.New("it still reports to the cluster")
		}
		return p.cluster().removeNode(ctx, n.ID, force)
	})
	if err != nil {
		return fmt.Errorf("remove node %s: %w", nameOf(n), err)
	}
	return p.refresh(ctx)
}

// isGone returns a check that a node is no longer listed.
func (p *planner) isGone(n swarm.Node) func() error {
	return func() error {
		if _, listed := p.node(n.ID); listed {
			return fmt.Errorf("node %s (%s) is still in the cluster", nameOf(n), n.ID)
		}
		return nil
	}
}
