package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/runtime/shellquote"
)

// electionLimit is how long a request is repeated while the managers may be electing a leader.
const electionLimit = 20 * time.Second

var errNoManager = errors.New("no manager of the cluster answers")

func (p *planner) cluster() daemonAPI { return p.via.daemon }

// connect finds the selected cluster and locks it, so that the plan is made from what no other command changes.
func (p *planner) connect(ctx context.Context, named ...*host) error {
	if err := p.findManager(ctx, named); err != nil {
		return err
	}
	if manager, _ := p.node(p.via.nodeID); isTooOld(manager) {
		return fmt.Errorf(`manager %s runs version %s, which is too old for this command line: run "skein upgrade" first`,
			nameOf(manager), manager.Description.Engine.EngineVersion)
	}
	return p.lockCluster(ctx, named)
}

// lockCluster comes after findManager.
func (p *planner) lockCluster(ctx context.Context, named []*host) error {
	find := func(ctx context.Context) error { return p.findManager(ctx, named) }
	if err := p.awaitLock(ctx, find); err != nil {
		return err
	}
	// These were surveyed before the lock was ours.
	return each(named, func(h *host) error {
		if err := h.readIdentity(ctx); err != nil {
			return err
		}
		return h.readFacts(ctx)
	})
}

// findManager finds a manager of the selected cluster, and reads the cluster through it.
// It tries the context's managers, then the machines that the user has named, then all other logins.
func (p *planner) findManager(ctx context.Context, named []*host) error {
	candidates := slices.Clone(p.context.managers)
	for _, h := range named {
		if h.manages {
			candidates = append(candidates, h.Machine)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(p.context.logins)) {
		candidates = append(candidates, p.context.logins[id])
	}
	// A command that has waited for the lock also knows the nodes, of which any may manage by now.
	for _, n := range p.nodes {
		if login, known := p.loginOf(n); known {
			candidates = append(candidates, login)
		}
	}
	var causes []error
	for i, login := range candidates {
		if slices.Contains(candidates[:i], login) {
			continue
		}
		err := p.connectAt(ctx, login)
		if err == nil {
			return nil
		}
		p.via = nil
		if ctx.Err() != nil {
			return ctx.Err()
		}
		causes = append(causes, err)
	}
	if len(causes) == 0 {
		return fmt.Errorf(`%w: choose one with "skein context use"`, errNoManager)
	}
	if p.context.clusterID == "" {
		return fmt.Errorf("%w:\n%w", errNoManager, errors.Join(causes...))
	}
	return fmt.Errorf("%w:\n%w\n"+`If half of its managers are lost for good, run "skein swarm init --force-new-cluster" on one that is left. `+
		`If all are, use "skein machine restore"`, errNoManager, errors.Join(causes...))
}

func (p *planner) connectAt(ctx context.Context, login remote.Machine) (err error) {
	h := p.hostAt(login)
	if h.identity, err = h.daemon.identify(ctx); err != nil {
		return h.failed("ask the daemon", err)
	}
	if !h.manages {
		return h.failed("ask the daemon", errors.New("it is not a manager"))
	}
	if err := p.checkCluster(h.clusterID); h.clusterID != "" && err != nil {
		return h.failed("ask the daemon", err)
	}
	if p.isOtherCopy(h) {
		return fmt.Errorf(`machine %s: %w. If that copy is the one to keep, run "skein context accept %s %s"`, h, daemon.ErrOtherCopy, p.context.name, shellquote.Word(h.String()))
	}
	p.via = h
	if err := p.refresh(ctx); err != nil {
		return err
	}
	// A known login stays: this one may be another machine's name, which leads here by accident.
	if _, known := p.context.logins[h.nodeID]; !known && h.hasLogin() {
		p.context.logins[h.nodeID] = login
	}
	return nil
}

// isOtherCopy reports whether a manager has the cluster's ID, but is on the other side of a recovery.
func (p *planner) isOtherCopy(h *host) bool {
	return h.recovered != "" && p.context.recovered != "" && h.recovered != p.context.recovered
}

func (p *planner) checkCluster(id string) error {
	if p.context.clusterID != "" && id != p.context.clusterID {
		return fmt.Errorf("it manages the cluster %s, not %s", id, p.context.clusterID)
	}
	return nil
}

// refresh reads the cluster again.
func (p *planner) refresh(ctx context.Context) error {
	return p.via.failed("read the cluster", await(ctx, electionLimit, p.readCluster))
}

func (p *planner) readCluster(ctx context.Context) error {
	nodes, err := p.cluster().nodes(ctx)
	if err != nil {
		return err
	}
	network, err := p.cluster().network(ctx)
	if err != nil {
		return err
	}
	// This comes last, because a login that was made again between the reads may lead to another cluster.
	cluster, err := p.cluster().inspect(ctx)
	if err != nil {
		return err
	}
	if err := p.checkCluster(cluster.ID); err != nil {
		return err
	}
	slices.SortStableFunc(nodes, func(a, b swarm.Node) int { return cmp.Compare(nameOf(a), nameOf(b)) })
	p.context.clusterID = cluster.ID
	p.context.recovered = cmp.Or(p.via.recovered, p.context.recovered)
	p.swarm, p.nodes, p.network = cluster, nodes, network
	return nil
}

// viaOwnLogin reports whether the manager in use answers at the login that the context keeps for it.
// If only another machine's name leads there, the context loses it once that machine is no manager.
func (p *planner) viaOwnLogin() bool {
	id := p.via.nodeID
	return p.via.hasLogin() && (p.hosts[id] != nil || p.context.logins[id] == p.via.Machine)
}

// avoid reaches the cluster through another manager than this node, if SSH leads to one.
func (p *planner) avoid(ctx context.Context, nodeID string) {
	if p.via.nodeID != nodeID && p.viaOwnLogin() {
		return
	}
	for _, n := range p.nodes {
		if n.ID == nodeID || !isManager(n) || trouble(n) != nil {
			continue
		}
		if h, err := p.hostOf(ctx, n); err == nil && !p.isOtherCopy(h) {
			p.via = h
			if p.lock != nil {
				p.lock.via.Store(h)
			}
			return
		}
	}
}

func (p *planner) setClusterLabel(ctx context.Context, key, value string) error {
	err := await(ctx, electionLimit, func(ctx context.Context) error {
		// A login that was made again may lead to another cluster, and this request names no node.
		if err := p.readCluster(ctx); err != nil {
			return err
		}
		if p.swarm.Spec.Labels[key] == value {
			return nil
		}
		return p.cluster().updateCluster(ctx, withLabel(p.swarm, key, value))
	})
	return p.via.failed("set the cluster's label "+key, err)
}

// withLabel returns a copy of the cluster with a label set. An empty value removes it.
func withLabel(cluster swarm.Swarm, key, value string) swarm.Swarm {
	labels := map[string]string{}
	maps.Copy(labels, cluster.Spec.Labels)
	labels[key] = value
	if value == "" {
		delete(labels, key)
	}
	cluster.Spec.Labels = labels
	return cluster
}

// saveContext makes the context lead to the managers that the cluster has now.
func (p *planner) saveContext(ctx context.Context) error {
	if err := p.refresh(ctx); err != nil {
		return err
	}
	for id, h := range p.hosts {
		p.context.logins[id] = h.Machine
	}
	maps.DeleteFunc(p.context.logins, func(id string, _ remote.Machine) bool {
		_, listed := p.node(id)
		return !listed
	})
	p.context.nodes = p.nodes
	p.context.managers = nil
	for _, n := range p.nodes {
		login, known := p.loginOf(n)
		if !known || !isManager(n) {
			continue
		}
		if n.ID == p.via.nodeID {
			p.context.managers = slices.Insert(p.context.managers, 0, login)
		} else {
			p.context.managers = append(p.context.managers, login)
		}
	}
	if p.context.name == "" {
		return nil
	}
	if err := p.world.saveContext(p.context); err != nil {
		return fmt.Errorf("save the context %s: %w", p.context.name, err)
	}
	return nil
}
