package machine

import (
	"context"
	"errors"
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
	if err := p.findManager(ctx, nil); err != nil {
		return nil, err
	}
	if err := v.refuseSkip(ctx, p); err != nil {
		return nil, err
	}
	if err := p.lockCluster(ctx, nil); err != nil {
		return nil, err
	}

	cluster := upgradingCluster{planner: p, outside: v.outside}
	nodeIDs, err := v.Plan(ctx, cluster)
	if err != nil {
		return nil, err
	}
	pl := &plan{}
	pl.then(func(ctx context.Context) error { return v.Run(ctx, cluster) })
	v.planEncryption(p, pl, nodeIDs)
	for _, id := range nodeIDs {
		pl.expect(p.runsVersion(id, v.Release.Version))
	}
	return pl, nil
}

// refuseSkip comes before the lock, which is a change of the cluster too.
func (v *upgradeVerb) refuseSkip(ctx context.Context, p *planner) error {
	var levels upgrade.Levels
	err := await(ctx, electionLimit, func(ctx context.Context) (err error) {
		levels, err = v.outside.levels(ctx, p.via)
		return err
	})
	if err != nil {
		return p.via.failed("read the feature level", err)
	}
	return v.Release.RefuseSkip(levels)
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
	// This command also leads an old cluster through earlier releases. One that is too old to list sets has none.
	if slices.ContainsFunc(s.Services, func(service swarm.Service) bool { return service.Spec.Labels[memberset.Label] != "" }) {
		s.Sets, err = c.outside.memberSets(ctx, c.via)
	}
	return s, err
}

// Target looks at the machine anew each time, because its login may have been made again since the plan.
func (c upgradingCluster) Target(ctx context.Context, nodeID, sshCommand string) (upgrade.Target, error) {
	n, _ := c.node(nodeID)
	login, known := c.loginOf(n)
	if !known || sshCommand != "" {
		if !addressOf(n).IsValid() {
			return nil, fmt.Errorf("it has no address: leave it out with --skip %s", n.ID)
		}
		login = remote.Machine{Host: addressOf(n).String(), Command: sshCommand}
	}
	h, err := c.logIn(n, login, func(h *host) error { return h.checkIsNode(ctx, n) })
	if err != nil {
		return nil, fmt.Errorf("%w\nGive the right login with \"skein machine add USER@HOST\", or use --ssh 'ssh -l USER' or --exec", err)
	}
	return checkedTarget{Target: c.outside.target(h.Machine), host: h, node: n}, nil
}

// checkIsNode compares node IDs. A manager whose daemon does not run cannot tell its own, and installing
// another version is how it is repaired. Nor can a daemon whose socket or state is not at the usual place.
// For these, the host name and the address must match instead.
func (h *host) checkIsNode(ctx context.Context, n swarm.Node) error {
	err := h.readIdentity(ctx)
	tellsNoID := err == nil && h.nodeID == ""
	if err == nil && h.nodeID != n.ID {
		err = h.failed("inspect it", errOtherMachine)
	}
	if !tellsNoID && !errors.Is(err, errDaemonSilent) && !errors.Is(err, errNoSocket) {
		return err
	}
	if err := h.readFacts(ctx); err != nil {
		return err
	}
	// A reinstalled machine keeps its name and address. It has no Skein, or a daemon that is in no cluster.
	idleDaemon := h.facts.is("running") && !h.facts.is("port2377")
	if tellsNoID && (!h.facts.is("installed") || idleDaemon) {
		return err
	}
	hasAddress := slices.Contains(h.ownAddresses(), addressOf(n)) || h.outside(ctx) == addressOf(n)
	if hasAddress && h.facts.get("hostname") == n.Description.Hostname {
		return nil
	}
	return err
}

// checkedTarget checks the machine once more right before it installs.
type checkedTarget struct {
	upgrade.Target
	host *host
	node swarm.Node
}

func (t checkedTarget) Install(ctx context.Context, file upgrade.Package) error {
	if err := t.host.checkIsNode(ctx, t.node); err != nil {
		return err
	}
	return t.Target.Install(ctx, file)
}
