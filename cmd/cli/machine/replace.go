package machine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
	"skein/manager/api/memberset"
	"skein/manager/api/site"
	"skein/runtime/shellquote"
)

// labelReplacing and a machine's name make the cluster's label that holds a vacancy.
const labelReplacing = "machine.replacing."

// maxNotedLosses keeps that label small.
const maxNotedLosses = 20

// replaceVerb is "machine replace".
type replaceVerb struct {
	name string
	// add has the new machine's login, or none if that is the old one.
	add addVerb
}

// vacancy is what the new machine needs to know of the old one. The old node must go before
// a machine with its address can join, so the cluster keeps this note until the work is done.
type vacancy struct {
	NodeID, Name, Login string
	Address             netip.Addr
	Labels              map[string]string `json:",omitempty"`
	// Losses describe the data that was only on the old machine. The cluster forgets it with the node.
	Losses []string `json:",omitempty"`
}

// names are those by which a repeated command may mean the old machine.
func (v vacancy) names() []string { return []string{v.NodeID, v.Name, v.Login} }

func (v *replaceVerb) plan(ctx context.Context, p *planner) (*plan, error) {
	if err := p.connect(ctx); err != nil {
		return nil, err
	}
	old, err := v.findVacancy(ctx, p)
	if err != nil {
		return nil, err
	}
	add := v.add
	if len(add.logins) == 0 {
		login, err := remote.Parse(old.Login)
		if err != nil {
			return nil, fmt.Errorf(`no SSH login is known for %s: run "skein machine replace %s USER@HOST"`, old.Name, shellquote.Word(old.Name))
		}
		add.logins = []remote.Machine{login}
	}
	named, err := add.survey(ctx, p)
	if err != nil {
		return nil, err
	}
	if old, err = p.currentVacancy(ctx, old, named[0]); err != nil {
		return nil, err
	}
	if named[0].nodeID == old.NodeID {
		return nil, stillAlive(old.Name, named[0])
	}
	a, err := add.decide(ctx, p, named, without(p.nodes, old.NodeID))
	if err != nil {
		return nil, err
	}
	pl := &plan{}
	pl.describe("Machine %s replaces %s (node %s).", named[0], old.Name, old.NodeID)
	a.inherited = old.labelsFor(named[0])
	for _, key := range slices.Sorted(maps.Keys(a.inherited)) {
		pl.describe("It gets the label %s=%s.", key, a.inherited[key])
	}
	a.inherited[labelReplaces] = strings.Join(old.names(), " ")

	pl.then(a.installAll)
	if n, listed := p.node(old.NodeID); listed {
		data, err := p.dataOn(ctx, n)
		if err != nil {
			return nil, err
		}
		targets, err := p.targetsOn(ctx, n)
		if err != nil {
			return nil, err
		}
		for _, t := range targets {
			old.Losses = append(old.Losses, p.describeTargetLoss(t, n))
		}
		for _, lost := range data {
			old.Losses = append(old.Losses, describeLoss(lost, old.Name))
		}
		pl.mustBeOff = []string{old.Name}
		pl.then(a.rememberChoices, func(ctx context.Context) error { return p.vacate(ctx, n, old) })
		pl.expect(p.isGone(n))
	}
	for _, loss := range old.Losses {
		pl.describe("WARNING: %s", loss)
	}
	pl.warnings = append(pl.warnings, old.Losses...)
	a.extend(pl)
	pl.then(func(ctx context.Context) error { return p.setClusterLabel(ctx, labelReplacing+old.Name, "") })
	return pl, nil
}

// findVacancy looks for a dead node of that name, and then for a replacement that is under way or done.
func (v *replaceVerb) findVacancy(ctx context.Context, p *planner) (vacancy, error) {
	dead := slices.DeleteFunc(p.nodesCalled(v.name), isReady)
	if noted, underWay := p.notedVacancy(v.name); underWay {
		_, oldIsListed := p.node(noted.NodeID)
		// A node of that name that is still joining comes from the interrupted run.
		nameInUse := slices.ContainsFunc(p.nodesCalled(v.name), func(n swarm.Node) bool { return !isJoining(n) })
		if !oldIsListed && !nameInUse {
			return noted, nil
		}
	}
	if len(dead) == 1 {
		return p.vacancyOf(ctx, dead[0])
	}
	if done, ok := v.filledVacancy(ctx, p); ok && len(dead) == 0 {
		return done, nil
	}
	n, err := p.find(v.name)
	if err != nil {
		return vacancy{}, err
	}
	// The machine may have gone a moment ago.
	return p.vacancyOf(ctx, n)
}

// currentVacancy handles an owner who gives up on a reinstalled machine halfway, and names another one.
// The node that has begun to join is then the one to replace.
func (p *planner) currentVacancy(ctx context.Context, old vacancy, heir *host) (vacancy, error) {
	if _, listed := p.node(old.NodeID); listed || heir.facts.get("hostname") == old.Name {
		return old, nil
	}
	for _, n := range p.nodesCalled(old.Name) {
		if n.ID != heir.nodeID && isJoining(n) {
			current, err := p.vacancyOf(ctx, n)
			current.Labels = old.Labels // it may not have got them yet
			current.Losses = old.Losses
			return current, err
		}
	}
	return old, nil
}

func (p *planner) notedVacancy(name string) (vacancy, bool) {
	for _, key := range slices.Sorted(maps.Keys(p.swarm.Spec.Labels)) {
		var noted vacancy
		if !strings.HasPrefix(key, labelReplacing) || json.Unmarshal([]byte(p.swarm.Spec.Labels[key]), &noted) != nil {
			continue
		}
		if slices.Contains(noted.names(), name) {
			return noted, true
		}
	}
	return vacancy{}, false
}

// filledVacancy recognizes a command that has already done its work.
func (v *replaceVerb) filledVacancy(ctx context.Context, p *planner) (vacancy, bool) {
	for _, n := range p.nodes {
		names := strings.Split(n.Spec.Labels[labelReplaces], " ")
		if len(names) != 3 || !slices.Contains(names, v.name) {
			continue
		}
		nameReused := len(without(p.nodesCalled(v.name), n.ID)) > 0
		done := vacancy{NodeID: names[0], Name: names[1], Login: names[2]}
		wanted := done.Login
		if len(v.add.logins) > 0 {
			wanted = v.add.logins[0].String()
		}
		if h, err := p.hostOf(ctx, n); err == nil && h.String() == wanted && !nameReused {
			return done, true
		}
	}
	return vacancy{}, false
}

// vacancyOf refuses a node that shows any sign of life.
func (p *planner) vacancyOf(ctx context.Context, n swarm.Node) (vacancy, error) {
	h, loginErr := p.hostOf(ctx, n)
	if loginErr == nil {
		return vacancy{}, stillAlive(nameOf(n), h)
	}
	if errors.Is(loginErr, errDaemonSilent) {
		return vacancy{}, loginErr
	}
	if err := p.awaitDown(ctx, n); err != nil {
		return vacancy{}, errors.Join(loginErr, err)
	}
	login, _ := p.loginOf(n)
	return vacancy{NodeID: n.ID, Name: nameOf(n), Login: login.String(), Address: addressOf(n), Labels: n.Spec.Labels}, nil
}

func stillAlive(name string, h *host) error {
	return fmt.Errorf(`machine %s is not lost: it answers at %s. `+
		`To exchange it and keep its data, add the new machine and run "skein machine rm %s"`, name, h, shellquote.Word(name))
}

// awaitDown gives the cluster time to notice a machine that has just gone.
func (p *planner) awaitDown(ctx context.Context, n swarm.Node) error {
	err := p.awaitNode(ctx, n.ID, electionLimit, func(n swarm.Node) error {
		if isReady(n) {
			return fmt.Errorf("node %s still reports to the cluster, so its machine is not dead", nameOf(n))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return p.refresh(ctx)
}

// labelsFor returns the owner's labels, on which placement constraints depend.
func (v vacancy) labelsFor(h *host) map[string]string {
	former := maps.Clone(v.Labels)
	restoreGrace(former)
	labels := map[string]string{}
	for key, value := range former {
		if !strings.HasPrefix(key, "machine.") && key != memberset.LabelForceDrain {
			labels[key] = value
		}
	}
	// Nodes of one site may talk in plain text, and another address may be at another provider.
	if h.address != v.Address {
		delete(labels, site.Label)
	}
	return labels
}

func (p *planner) vacate(ctx context.Context, n swarm.Node, old vacancy) error {
	if more := len(old.Losses) - maxNotedLosses; more > 0 {
		old.Losses = append(slices.Clone(old.Losses[:maxNotedLosses]), fmt.Sprintf(`%d more volumes were on %s: see "skein status"`, more, old.Name))
	}
	note, err := json.Marshal(old)
	if err != nil {
		return err
	}
	if err := p.setClusterLabel(ctx, labelReplacing+old.Name, string(note)); err != nil {
		return err
	}
	p.say(old.Name, "removing the old node")
	return p.removeNode(ctx, n, true)
}
