package machine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// How "machine rm" keeps a suitable node for each service that has one. A service that loses its last one is called stranded.

// planServices chooses whom to demote, and refuses or announces what that and the removal strand.
func (r *removal) planServices(ctx context.Context, pl *plan) error {
	isDead := r.host == nil
	limit := electionLimit
	if isDead {
		limit = 0
	}
	err := await(ctx, limit, func(ctx context.Context) (err error) {
		r.dependents, err = r.readDependents(ctx)
		return err
	})
	if err != nil && !isDead {
		return err
	}
	if err != nil {
		pl.describe("WARNING: failed to %v", err)
	}

	r.roles.demote = r.chooseDemotions()
	byDemotion, others := r.stranded(r.roles.demote)
	if len(byDemotion) > 0 && !isDead {
		return r.refuseDemotion(byDemotion)
	}

	for _, s := range slices.Concat(byDemotion, others) {
		pl.describe("WARNING: service %s will have no node to run on: %s. It waits until a node suits it", s.Name, describeNeeds(s))
	}
	if !isDead {
		r.describeStandbys(pl)
	}
	return nil
}

func (r *removal) readDependents(ctx context.Context) (dependents endpoint.Removal, _ error) {
	// Another cluster does not know the node, which looks like managers that do not know the request.
	err := r.readCluster(ctx)
	if err == nil {
		dependents, err = r.cluster().dependents(ctx, r.leaving.ID)
	}
	if err != nil {
		return dependents, fmt.Errorf("find out what depends on node %s: %w", nameOf(r.leaving), err)
	}
	return dependents, nil
}

// chooseDemotions returns the demotions that strand the fewest services. Among equals, the order of planRoles decides.
func (r *removal) chooseDemotions() []swarm.Node {
	harmOf := func(demoted []swarm.Node) []int {
		byDemotion, others := r.stranded(demoted)
		return []int{len(byDemotion), len(others)}
	}

	best := r.roles.demote
	for _, demoted := range combinations(r.roles.demotable, len(best)) {
		keepsLogin := slices.ContainsFunc(r.roles.demotable, func(n swarm.Node) bool { return r.hosts[n.ID] != nil && !hasNode(demoted, n.ID) })
		if keepsLogin && slices.Compare(harmOf(demoted), harmOf(best)) < 0 {
			best = demoted
		}
	}
	return best
}

// combinations lists each choice of count nodes. Those that spare the first nodes come first.
func combinations(nodes []swarm.Node, count int) [][]swarm.Node {
	if count == 0 {
		return [][]swarm.Node{nil}
	}
	if len(nodes) < count {
		return nil
	}

	all := combinations(nodes[1:], count)
	for _, rest := range combinations(nodes[1:], count-1) {
		all = append(all, slices.Concat(nodes[:1], rest))
	}
	return all
}

func hasNode(nodes []swarm.Node, id string) bool {
	return slices.ContainsFunc(nodes, func(n swarm.Node) bool { return n.ID == id })
}

// stranded returns the services without a suitable node after the removal. byDemotion has those of other machines that would keep one
// if no manager were demoted.
func (r *removal) stranded(demoted []swarm.Node) (byDemotion, others []endpoint.ServiceAtRisk) {
	for _, s := range r.dependents.Services {
		switch {
		case len(r.nodesAfter(s.Nodes, demoted)) > 0:
		case len(r.nodesAfter(s.Nodes, nil)) > 0 && !s.OnLeavingNode:
			byDemotion = append(byDemotion, s)
		default:
			others = append(others, s)
		}
	}
	return byDemotion, others
}

// nodesAfter returns the nodes that are suitable in the role which they have after the plan's promotions and these demotions.
func (r *removal) nodesAfter(suitable endpoint.SuitableNodes, demoted []swarm.Node) (nodes []swarm.Node) {
	for _, n := range r.nodes {
		isPromoted := slices.ContainsFunc(r.roles.promote, func(h *host) bool { return h.nodeID == n.ID })
		staysManager := isManager(n) && !hasNode(demoted, n.ID)

		inItsRole := suitable.AsWorker
		if isPromoted || staysManager {
			inItsRole = suitable.AsManager
		}
		if slices.Contains(inItsRole, n.ID) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func (r *removal) refuseDemotion(stranded []endpoint.ServiceAtRisk) error {
	lines := []string{fmt.Sprintf("without %s the number of managers is to be %d, and each possible demotion stops a service:", nameOf(r.leaving), r.roles.living)}
	for _, s := range stranded {
		needed := r.nodesAfter(s.Nodes, nil)[0]
		line := fmt.Sprintf("  service %s stops if %s becomes a worker: %s", s.Name, nameOf(needed), describeNeeds(s))
		if r.hosts[needed.ID] == nil {
			line += ". SSH does not reach that machine, so another manager must stay"
		}
		lines = append(lines, line)
	}

	login := "USER@HOST"
	if r.via.hasLogin() {
		login = shellquote.Word(r.via.Machine.String())
	}
	// With a lower number than the present one, "machine add" itself would demote a manager.
	fix := fmt.Sprintf(`Remove the constraint on the role, or keep the other managers: first run "skein machine add --managers %d %s"`, r.listedManagers(), login)
	return errors.New(printable.Text(strings.Join(append(lines, fix), "\n")))
}

func describeNeeds(s endpoint.ServiceAtRisk) string {
	needs := slices.Clone(s.Constraints)
	if s.Volume != "" {
		needs = append(needs, "the node that has "+s.Volume)
	}
	if len(needs) == 0 {
		return "no other active node has the platform, the drivers and the cluster volumes that it needs"
	}
	return "it needs " + strings.Join(needs, " and ")
}

func (r *removal) describeStandbys(pl *plan) {
	for _, standby := range r.dependents.Standbys {
		switch {
		case len(r.nodesAfter(standby.Nodes, r.roles.demote)) < 2:
			pl.describe("WARNING: the standby copy of volume %s ends, because no second node suits its services. Add a machine that does to get a new one", standby.Volume)
		case standby.OnLeavingNode:
			pl.describe("The standby copy of volume %s is made anew on another node. Until then the volume cannot fail over.", standby.Volume)
		}
	}
}

// destinationOf returns the ID of the node that a volume must move to, or "" if the managers may choose. They go by the present roles,
// so they might choose a manager that is about to be demoted.
func (r *removal) destinationOf(v volume.Volume) string {
	candidates := slices.Clone(r.nodes)
	losesNode := false
	for _, s := range r.dependents.Services {
		if !slices.Contains(v.Copies[0].Users, s.Name) {
			continue
		}

		before := r.nodesAfter(s.Nodes, nil)
		after := r.nodesAfter(s.Nodes, r.roles.demote)
		losesNode = losesNode || len(after) < len(before)
		candidates = slices.DeleteFunc(candidates, func(n swarm.Node) bool { return !hasNode(after, n.ID) })
	}

	if !losesNode || len(candidates) == 0 {
		return ""
	}
	return candidates[0].ID
}
