package machine

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
	"skein/runtime/shellquote"
)

// addVerb is "machine add".
type addVerb struct {
	logins    []remote.Machine
	addresses map[remote.Machine]netip.Addr
	managers  int
	plainText bool
}

// addition is the plan for machines that become nodes. "machine replace" makes one too.
type addition struct {
	*planner
	plainText bool
	named     []*host
	// founder is set if there is no cluster yet.
	founder *host
	// staying are the cluster's nodes without those that the plan removes.
	staying []swarm.Node
	// leftovers are the records of joins that were cut off.
	leftovers []swarm.Node
	// addresses are those of all nodes, old and new.
	addresses []netip.Addr
	moves     []addressMove
	// outsiders are the new machines for whose sake the nodes move to public addresses.
	outsiders []*host
	// firewalled are the machines whose own firewalls must open before the new addresses can be tested.
	firewalled []*host
	// privateByDefault is set if a new cluster takes private addresses without a sign that all its machines will be on that network,
	// and the user has not chosen the first machine's address. The cluster may then move.
	privateByDefault bool
	// down are machines whose nodes are down, and whose firewalls are updated all the same.
	down      []*host
	encrypted bool
	roles     roleChanges
	// inherited are labels that the named machines get before they take tasks.
	inherited map[string]string
}

func (v *addVerb) plan(ctx context.Context, p *planner) (*plan, error) {
	named, err := v.survey(ctx, p)
	if err != nil {
		return nil, err
	}
	// A context that has ever had a cluster never gets a second one, whatever has become of its machines.
	hasCluster := p.context.clusterID != "" || len(p.context.managers) > 0
	if hasCluster || slices.ContainsFunc(named, func(h *host) bool { return h.manages }) {
		if err := p.connect(ctx, named...); err != nil {
			return nil, fmt.Errorf("%w\nIf another machine manages the cluster, name it too. To create a new cluster, pass a new --name", err)
		}
	}
	a, err := v.decide(ctx, p, named, p.nodes)
	if err != nil {
		return nil, err
	}
	// Managers that were promoted by hand stay, unless the owner has asked for a number.
	if a.roles.requested == 0 {
		a.roles.living += len(a.roles.demote)
		a.roles.demote = nil
	}
	pl := &plan{}
	pl.then(a.installAll)
	a.extend(pl)
	return pl, nil
}

// survey looks at the machines, one after the other: ssh may have a question for each.
func (v *addVerb) survey(ctx context.Context, p *planner) (named []*host, _ error) {
	var problems []error
	for _, login := range v.logins {
		h, err := p.survey(ctx, login)
		if err != nil {
			problems = append(problems, err)
			continue
		}
		if h.nodeID == "" {
			for _, lack := range h.facts.lacks() {
				problems = append(problems, fmt.Errorf("machine %s: %s", h, lack))
			}
		}
		named = append(named, h)
	}
	return named, errors.Join(problems...)
}

func (v *addVerb) decide(ctx context.Context, p *planner, named []*host, staying []swarm.Node) (*addition, error) {
	a := &addition{planner: p, plainText: v.plainText, named: named, staying: staying}
	if err := a.recognizeMembers(); err != nil {
		return nil, err
	}
	if err := a.assignAddresses(ctx, v.addresses); err != nil {
		return nil, err
	}
	if err := a.checkCollisions(); err != nil {
		return nil, err
	}
	a.addresses = a.finalAddresses()
	p.reachNodes(ctx)
	a.down = a.reachDownNodes(ctx)
	a.roles = p.planRoles(a.staying, named, v.managers)
	if p.via == nil {
		// The first machine that can manage founds the cluster, so never one behind NAT.
		a.founder = a.roles.promote[0]
		a.roles.promote = a.roles.promote[1:]
		if err := a.founder.checkPools(); err != nil {
			return nil, err
		}
	}
	if err := a.chooseEncryption(); err != nil {
		return nil, err
	}
	if err := a.checkPublicMove(ctx); err != nil {
		return nil, err
	}
	for _, h := range named {
		if err := p.choosePackage(ctx, h); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// recognizeMembers notes the named machines that are nodes already, and refuses those of another cluster.
func (a *addition) recognizeMembers() error {
	for i, h := range a.named {
		if h.nodeID == "" {
			continue
		}
		n, listed := a.node(h.nodeID)
		if !listed {
			return fmt.Errorf(`machine %s is in another cluster, or was removed from this one: choose its cluster with --context or --name and name a manager too, `+
				`or run "skein swarm leave --force" there`, h)
		}
		if slices.Contains(nodeIDs(a.named[:i]), h.nodeID) {
			return fmt.Errorf("%s and %s are both node %s: name it once", a.hosts[n.ID], h, nameOf(n))
		}
		if !h.address.IsValid() {
			h.address = addressOf(n)
		}
		a.hosts[n.ID] = h
	}
	return nil
}

func (a *addition) assignAddresses(ctx context.Context, given map[remote.Machine]netip.Addr) (err error) {
	for _, h := range a.named {
		if h.nodeID == "" {
			h.address = given[h.Machine]
		} else if err := a.planMemberAddress(ctx, h, given[h.Machine]); err != nil {
			return err
		}
	}
	if a.via == nil {
		return a.chooseFirstAddresses(ctx)
	}
	a.avoid(ctx, "")
	n, _ := a.node(a.via.nodeID)
	manager, err := a.hostOf(ctx, n)
	if err != nil {
		return err
	}
	if err := manager.readFacts(ctx); err != nil {
		return err
	}
	outgrows, err := a.outgrowsPrivateNetwork(ctx, manager)
	if err != nil {
		return err
	}
	if outgrows {
		if err := a.planPublicAddresses(ctx); err != nil {
			return err
		}
	}
	if err := chooseAddresses(ctx, manager, a.named); err != nil {
		return err
	}
	for _, h := range a.named {
		if _, chosenByUser := given[h.Machine]; h.nodeID == "" && !chosenByUser {
			err = errors.Join(err, checkPrivateRoute(ctx, h, manager))
		}
	}
	return err
}

// checkCollisions refuses a new machine with the name or the address of another.
func (a *addition) checkCollisions() error {
	const rename = `rename it with "hostnamectl set-hostname NAME"`
	for i, h := range a.named {
		if h.nodeID != "" {
			continue
		}
		name := h.facts.get("hostname")
		for _, other := range a.named[:i] {
			if other.facts.get("hostname") == name {
				return fmt.Errorf("machine %s has the host name %q, and so has machine %s: %s", h, name, other, rename)
			}
		}
		for _, n := range a.staying {
			sameName := n.Description.Hostname == name
			// Machines in two homes may have the same private address.
			sameAddress := addressOf(n) == h.address && !a.behindNAT(h, addressesOf(a.nodes, a.named))
			switch {
			case !sameName && !sameAddress:
			case !isReady(n) && isJoining(n) && !isManager(n):
				a.leftovers = append(a.leftovers, n)
				a.staying = without(a.staying, n.ID)
			case n.Spec.Labels[labelLeaving] != "":
				return errors.New(unfinished(n))
			case isReady(n) && !sameAddress:
				return fmt.Errorf("machine %s has the host name %q, and so has node %s: %s", h, name, n.ID, rename)
			default:
				return fmt.Errorf(`machine %s has the name or the address of node %s, but not its state. If it was reinstalled, run "skein machine replace %s %s"`, h, nameOf(n), shellquote.Word(nameOf(n)), shellquote.Word(h.String()))
			}
		}
	}
	return nil
}

func without(nodes []swarm.Node, id string) []swarm.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n swarm.Node) bool { return n.ID == id })
}

// isNew reports whether a machine has yet to be admitted to take tasks.
func (a *addition) isNew(h *host) bool {
	n, listed := a.node(h.nodeID)
	return !listed || isJoining(n)
}

// allHosts returns the named machines, and then the other nodes that SSH reaches.
func (a *addition) allHosts() []*host {
	others := slices.DeleteFunc(a.reachedHosts(), func(h *host) bool { return slices.Contains(a.named, h) })
	return slices.Concat(a.named, others)
}
