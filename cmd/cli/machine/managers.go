package machine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

// labelManagers is the cluster's label with the number of managers that its owner has asked for.
const labelManagers = "machine.managers"

// noneRequested is the value of labelManagers while a command's own promotions could be taken for the owner's.
const noneRequested = "0"

const (
	usualManagers = 3
	// handOverManagers occur while one takes over from another. More were promoted on purpose.
	handOverManagers = usualManagers + 1
	maxManagers      = 7
)

// roleChanges bring a cluster to the right number of living managers.
type roleChanges struct {
	// requested is the number to remember, or 0.
	requested int
	// living and dead count the managers after the changes.
	living, dead int
	promote      []*host
	demote       []swarm.Node
	// demotable are the managers among which demote was chosen, those with the highest demotionCost first.
	demotable []swarm.Node
	// unreached names the workers that could manage if SSH led to them. With them, living would be wanted.
	unreached []string
	wanted    int
}

// wantedManagers is the requested number, as far as machines can manage.
// Without a request it is one or three, because two managers fail more often than one.
func wantedManagers(requested, capable int) int {
	switch {
	case requested > 0:
		return min(requested, capable)
	case capable < usualManagers:
		return min(1, capable)
	}
	return usualManagers
}

// requestedManagers is the number that the cluster remembers, or 0.
func (p *planner) requestedManagers() int {
	if count, err := strconv.Atoi(p.swarm.Spec.Labels[labelManagers]); err == nil && count >= 0 {
		return count
	}
	if count := p.listedManagers(); count > handOverManagers {
		return count
	}
	return 0
}

func (p *planner) listedManagers() (count int) {
	for _, n := range p.nodes {
		if isManager(n) {
			count++
		}
	}
	return count
}

func (p *planner) workingManagers() (count int) {
	for _, n := range p.nodes {
		if isManager(n) && trouble(n) == nil {
			count++
		}
	}
	return count
}

// planRoles chooses the managers among the nodes that stay and the named machines.
func (p *planner) planRoles(staying []swarm.Node, named []*host, requested int) roleChanges {
	changes := roleChanges{requested: cmp.Or(requested, p.requestedManagers())}
	var managers []swarm.Node
	candidates := slices.Clone(named)
	for _, n := range staying {
		h := p.hosts[n.ID]
		isNamed := slices.Contains(named, h) // its daemon is started if it is down
		switch {
		case isManager(n) && (isReady(n) || isNamed):
			managers = append(managers, n)
			candidates = slices.DeleteFunc(candidates, func(other *host) bool { return other == h })
		case isManager(n):
			changes.dead++
		case h != nil && !isNamed && isPromotable(n):
			candidates = append(candidates, h)
		}
	}
	// The address of a node that leaves still tells that the private ones are behind NAT.
	addresses := addressesOf(p.nodes, named)
	candidates = slices.DeleteFunc(candidates, func(h *host) bool { return p.behindNAT(h, addresses) })

	for _, n := range staying {
		if p.hosts[n.ID] != nil || !isPromotable(n) {
			continue
		}
		if !p.behindNAT(&host{identity: identity{nodeID: n.ID, address: addressOf(n)}}, addresses) {
			changes.unreached = append(changes.unreached, nameOf(n))
		}
	}
	changes.wanted = wantedManagers(changes.requested, len(managers)+len(candidates)+len(changes.unreached))

	changes.living = wantedManagers(changes.requested, len(managers)+len(candidates))
	switch {
	case changes.living >= len(managers):
		changes.promote = candidates[:changes.living-len(managers)]
	case changes.dead > 0:
		// A dead manager still counts for the quorum, so each living one is needed.
		changes.living = len(managers)
	default:
		slices.SortStableFunc(managers, func(a, b swarm.Node) int { return p.demotionCost(b) - p.demotionCost(a) })
		changes.demotable = managers
		changes.demote = managers[changes.living:]
	}
	return changes
}

// isPromotable reports whether a node is a worker that is up and has passed its connectivity test. Any other could cost the quorum.
func isPromotable(n swarm.Node) bool {
	return !isManager(n) && isReady(n) && !isJoining(n)
}

// demotionCost is highest for the managers that this computer reaches, so that those are demoted last.
func (p *planner) demotionCost(n swarm.Node) int {
	switch {
	case n.ID == p.via.nodeID:
		return 2
	case p.hosts[n.ID] != nil:
		return 1
	}
	return 0
}

func (c roleChanges) describeDemotions(pl *plan) {
	for _, n := range c.demote {
		pl.describe("Machine %s becomes a worker: the number of managers is to be %d. Point any DOCKER_HOST or SKEIN_HOST that names it at a manager.", nameOf(n), c.living)
	}
}

// warnOfShortfall says so if failed logins leave the cluster with too few managers.
func (c roleChanges) warnOfShortfall(pl *plan) {
	if c.living < c.wanted {
		pl.warnings = append(pl.warnings, fmt.Sprintf(`the number of working managers is %d instead of %d, because SSH did not reach %s. `+
			`Once it does, run "skein machine add USER@HOST" for each`, c.living, c.wanted, strings.Join(c.unreached, ", ")))
	}
}

// rememberManagers comes before any change of roles, so that the next run aims at the same number.
func (p *planner) rememberManagers(ctx context.Context, changes roleChanges) error {
	value := strconv.Itoa(changes.requested)
	// Beside a dead manager, a hand-over takes five.
	looksRequested := p.listedManagers()+len(changes.promote) > handOverManagers
	if value == noneRequested && !looksRequested || p.swarm.Spec.Labels[labelManagers] == value {
		return nil
	}
	return p.setClusterLabel(ctx, labelManagers, value)
}

// forgetHandOver lets managers that the owner promotes by hand count again.
func (p *planner) forgetHandOver(ctx context.Context) error {
	if p.swarm.Spec.Labels[labelManagers] != noneRequested || p.listedManagers() > handOverManagers {
		return nil
	}
	return p.setClusterLabel(ctx, labelManagers, "")
}

func (p *planner) promote(ctx context.Context, hosts []*host) error {
	for _, h := range hosts {
		p.say(h.String(), "becoming a manager")
		if err := p.setRole(ctx, h.nodeID, swarm.NodeRoleManager); err != nil {
			return h.failed("make it a manager", err)
		}
	}
	return p.saveContext(ctx)
}

func (p *planner) demote(ctx context.Context, nodes ...swarm.Node) error {
	for _, n := range nodes {
		// The context must lead to another manager before this one stops answering.
		p.avoid(ctx, n.ID)
		if p.via.nodeID == n.ID {
			return fmt.Errorf(`node %s stays a manager, because SSH reaches no other: name one with "skein machine add USER@HOST"`, nameOf(n))
		}
		if err := p.saveContext(ctx); err != nil {
			return err
		}
		p.say(nameOf(n), "becoming a worker")
		if err := p.setRole(ctx, n.ID, swarm.NodeRoleWorker); err != nil {
			return fmt.Errorf("make node %s a worker: %w", nameOf(n), err)
		}
		if err := p.saveContext(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (p *planner) setRole(ctx context.Context, id string, role swarm.NodeRole) error {
	if err := p.confirmLock(ctx); err != nil {
		return err
	}
	if err := p.updateNode(ctx, id, func(s *swarm.NodeSpec) { s.Role = role }); err != nil {
		return err
	}
	return p.awaitNode(ctx, id, 2*time.Minute, trouble)
}

// hasManagers returns a check of the number of working managers.
func (p *planner) hasManagers(want int) func() error {
	return func() error {
		if have := p.workingManagers(); have != want {
			return fmt.Errorf(`the number of working managers is %d, not %d: see "skein node ls"`, have, want)
		}
		return nil
	}
}
