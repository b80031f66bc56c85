package machine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
	"skein/manager/api/memberset"
)

// restartLimit bounds a request to a daemon that restarts. Its socket stays open, and nobody answers there.
const restartLimit = 20 * time.Second

// upgradeWorld is what an upgrade needs besides the planner's world.
type upgradeWorld interface {
	levels(ctx context.Context, manager *host) (upgrade.Levels, error)
	memberSets(ctx context.Context, manager *host) ([]memberset.Set, error)
	// target returns whichever machine answers at a login.
	target(login remote.Machine) upgrade.Target
}

// upgradeVerb is "skein upgrade". Package upgrade orders the nodes and judges their health.
type upgradeVerb struct {
	*upgrade.Upgrade
	outside upgradeWorld
}

func (v *upgradeVerb) plan(ctx context.Context, p *planner) (*plan, error) {
	if err := p.connect(ctx); err != nil {
		return nil, err
	}
	cluster := upgradingCluster{planner: p, outside: v.outside}
	nodeIDs, err := v.Plan(ctx, cluster)
	if err != nil {
		return nil, err
	}
	pl := &plan{}
	pl.then(func(ctx context.Context) error { return v.Run(ctx, cluster) })
	for _, id := range nodeIDs {
		pl.expect(p.runsVersion(id, v.Release.Version))
	}
	return pl, nil
}

// runsVersion returns a check that a node is healthy on a version, unless it was removed meanwhile.
func (p *planner) runsVersion(nodeID, version string) func() error {
	return func() error {
		n, listed := p.node(nodeID)
		if !listed {
			return nil
		}
		if runs := n.Description.Engine.EngineVersion; runs != version {
			return fmt.Errorf("node %s runs version %q, not %s", nameOf(n), runs, version)
		}
		return trouble(n)
	}
}

// upgradingCluster is the planner as an upgrade.Cluster.
type upgradingCluster struct {
	*planner
	outside upgradeWorld
}

func (c upgradingCluster) Read(ctx context.Context) (s upgrade.Snapshot, err error) {
	ctx, cancel := context.WithTimeout(ctx, restartLimit)
	defer cancel()
	if err := c.readCluster(ctx); err != nil {
		return s, err
	}
	s = upgrade.Snapshot{Swarm: c.swarm, Nodes: c.nodes}
	if s.Services, err = c.cluster().services(ctx); err != nil {
		return s, err
	}
	if s.Levels, err = c.outside.levels(ctx, c.via); err != nil {
		return s, err
	}
	// A cluster without sets may be too old to list them.
	if slices.ContainsFunc(s.Services, func(service swarm.Service) bool { return service.Spec.Labels[memberset.Label] != "" }) {
		s.Sets, err = c.outside.memberSets(ctx, c.via)
	}
	return s, err
}

func (c upgradingCluster) Target(ctx context.Context, nodeID, sshCommand string) (upgrade.Target, error) {
	n, _ := c.node(nodeID)
	h, err := c.logIn(ctx, n, sshCommand)
	if err != nil {
		return nil, fmt.Errorf("%w\nTo log in another way, use --ssh 'ssh -l USER' or --exec", err)
	}
	return checkedTarget{Target: c.outside.target(h.Machine), host: h}, nil
}

// logIn goes to the node's address if the user gives a command for that, or if the node has joined by hand.
// The context does not keep such a login.
func (c upgradingCluster) logIn(ctx context.Context, n swarm.Node, sshCommand string) (*host, error) {
	_, hasLogin := c.loginOf(n)
	byAddress := sshCommand != "" || !hasLogin
	if !byAddress || !addressOf(n).IsValid() {
		return c.hostOf(ctx, n)
	}
	h := c.hostAt(remote.Machine{Host: addressOf(n).String(), Command: sshCommand})
	if err := h.readIdentity(ctx); err != nil {
		return nil, err
	}
	if h.nodeID != n.ID {
		return nil, h.failed("look at it", errOtherMachine)
	}
	return h, nil
}

// checkedTarget checks the node's ID again before it installs: the login may have been renewed since the plan.
type checkedTarget struct {
	upgrade.Target
	host *host
}

func (t checkedTarget) Install(ctx context.Context, file upgrade.Package) error {
	return t.host.act(ctx, "version "+file.Version, func(ctx context.Context) error { return t.Target.Install(ctx, file) })
}
