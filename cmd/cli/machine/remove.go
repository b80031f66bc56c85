package machine

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
	"skein/manager/api/endpoint"
)

// removeVerb is "machine rm".
type removeVerb struct {
	name  string
	force bool
}

// removal is the plan for a node that leaves.
type removal struct {
	*planner
	force   bool
	leaving swarm.Node
	// host is nil if the machine is dead.
	host  *host
	roles roleChanges
	// dependents is what needed the node, or the roles of the others, when the plan was made.
	dependents endpoint.Removal
	// settled names the data that may still be listed on the node when it leaves.
	settled []string
	// announced names the volumes whose move was printed, so that a retry does not print it again.
	announced []string
}

// plan removes the node's record last: it is what the next run goes on from.
func (v *removeVerb) plan(ctx context.Context, p *planner) (*plan, error) {
	if err := p.connect(ctx); err != nil {
		return nil, err
	}
	n, err := p.find(v.name)
	if err != nil {
		return nil, err
	}
	r := &removal{planner: p, force: v.force, leaving: n}
	pl := &plan{}
	var loginErr error
	r.host, loginErr = r.findMachine(ctx)
	if loginErr == nil {
		pl.describe("Machine %s (%s) is drained and leaves the cluster. Its volumes move to other nodes, its standalone containers stop, and Skein is uninstalled.", nameOf(n), r.host)
		err = r.checkBackupTargets(ctx, pl)
	} else {
		err = r.planForDead(ctx, pl, loginErr)
	}
	if err != nil {
		return nil, err
	}
	p.reachNodes(ctx)
	r.roles = p.planRoles(without(p.nodes, n.ID), nil, 0)
	if r.roles.living == 0 {
		return nil, fmt.Errorf(`no other working machine that SSH and all nodes reach can manage the cluster: add one first. To end the cluster, run "skein swarm leave --force" on %s`, nameOf(n))
	}
	// Dead managers keep their vote until they are removed, so the living ones must outnumber them.
	if r.roles.living <= r.roles.dead {
		return nil, fmt.Errorf(`without %s the managers would lose their quorum: first replace or remove those that "skein machine ls" shows as down`, nameOf(n))
	}
	if r.host != nil {
		if err := r.planData(ctx, pl); err != nil {
			return nil, err
		}
	}
	if err := r.planServices(ctx, pl); err != nil {
		return nil, err
	}
	for _, heir := range r.roles.promote {
		pl.describe("Machine %s becomes a manager.", heir)
	}
	r.roles.describeDemotions(pl)

	pl.then(r.promoteHeirs)
	if r.host != nil {
		if r.host.nodeID != "" {
			pl.then(r.handOver, r.awaitImages, r.leave)
		}
		pl.then(r.uninstall)
	}
	pl.then(r.closeFirewalls, r.demoteSurplus, r.removeRecord)
	r.roles.warnOfShortfall(pl)
	pl.expect(p.isGone(n), p.hasManagers(r.roles.living))
	return pl, nil
}

// findMachine also recognizes a machine that has left the cluster in an earlier run.
func (r *removal) findMachine(ctx context.Context) (*host, error) {
	h, err := r.hostOf(ctx, r.leaving)
	machineID := r.leaving.Spec.Labels[labelLeaving]
	if !errors.Is(err, errOtherMachine) || machineID == "" {
		return h, err
	}
	login, _ := r.loginOf(r.leaving)
	h = r.hostAt(login)
	if h.readIdentity(ctx) != nil {
		return nil, err
	}
	// Skein is about to be uninstalled there, so it must be the very machine that left, and must not have joined a cluster since.
	if h.machineID != machineID || h.nodeID != "" {
		return nil, err
	}
	return h, nil
}

// checkBackupTargets refuses to take all of a target's backups out of the cluster without --force. If the target has other nodes, it only warns.
func (r *removal) checkBackupTargets(ctx context.Context, pl *plan) error {
	targets, err := r.targetsOn(ctx, r.leaving)
	if err != nil {
		return err
	}
	var refusals []error
	for _, t := range targets {
		if !r.isOnlyNodeOf(t, r.leaving) {
			pl.describe("WARNING: %s", r.describeTargetLoss(t, r.leaving))
			continue
		}
		problem := fmt.Sprintf(`machine %s is the only node of backup target %s, whose backups are not moved. `+
			`Copy %s to another node, and set the target again with "skein backup target set --node NODE"`, nameOf(r.leaving), t.Name, t.URL)
		if r.force {
			pl.describe("WARNING: %s", problem)
		} else {
			refusals = append(refusals, fmt.Errorf("%s, or leave them behind with --force", problem))
		}
	}
	return errors.Join(refusals...)
}

// causeOfFailedLogin leaves out the advice to switch an unreachable machine on, since the user is about to confirm that it is off.
func causeOfFailedLogin(err error) string {
	if failure, ok := errors.AsType[*remote.Error](err); ok && errors.Is(failure, remote.ErrUnreachable) {
		return failure.Detail
	}
	return err.Error()
}

// planForDead plans the removal of a node that SSH does not reach. A failed login proves nothing, so the cluster must see the node as
// down too, and the user must confirm that the machine is off.
func (r *removal) planForDead(ctx context.Context, pl *plan, loginErr error) error {
	name := nameOf(r.leaving)
	if errors.Is(loginErr, errDaemonSilent) {
		return loginErr
	}
	if err := r.awaitDown(ctx, r.leaving); err != nil {
		return errors.Join(loginErr, err)
	}
	data, err := r.dataOn(ctx, r.leaving)
	if err != nil {
		return err
	}
	pl.describe("Node %s is down. It is taken out of the cluster and the firewalls, and nothing is uninstalled.\nThe login failed too: %s", name, causeOfFailedLogin(loginErr))
	var losses []string
	for _, lost := range data {
		losses = append(losses, lost.Name)
		pl.describe("WARNING: %s", describeLoss(lost, name))
	}
	targets, err := r.targetsOn(ctx, r.leaving)
	if err != nil {
		return err
	}
	for _, t := range targets {
		if r.isOnlyNodeOf(t, r.leaving) {
			losses = append(losses, "the backups of target "+t.Name)
		}
		pl.describe("WARNING: %s", r.describeTargetLoss(t, r.leaving))
	}
	if len(losses) > 0 && !r.force {
		return fmt.Errorf("machine %s is down, and has data that cannot be moved: %s.\n%s"+
			"Bring the machine back, or add --force to give up what only it has. Its volumes' backups and standby copies elsewhere stay",
			name, strings.Join(losses, ", "), r.describeOtherCopies(ctx, data))
	}
	pl.mustBeOff = []string{name}
	return nil
}

// promoteHeirs makes sure that the cluster has its new managers, and is reached through one that stays, before the node is touched.
func (r *removal) promoteHeirs(ctx context.Context) error {
	if err := r.rememberManagers(ctx, r.roles); err != nil {
		return err
	}
	if err := r.promote(ctx, r.roles.promote); err != nil {
		return err
	}
	// An earlier run may have promoted the heir, which then still needs a moment.
	return await(ctx, time.Minute, func(ctx context.Context) error {
		if err := r.readCluster(ctx); err != nil {
			return err
		}
		r.avoid(ctx, r.leaving.ID)
		if r.via.nodeID == r.leaving.ID || r.host != nil && !r.viaOwnLogin() {
			return errors.New(`SSH reaches no manager that stays: name one with "skein machine add USER@HOST"`)
		}
		return nil
	})
}

func (r *removal) leave(ctx context.Context) error {
	h := r.host
	if isManager(r.leaving) {
		if err := r.demote(ctx, r.leaving); err != nil {
			return err
		}
	}
	if err := r.confirmLock(ctx); err != nil {
		return h.failed("it stays in the cluster, drained", err)
	}
	// Nothing can be moved from a machine that has left, so its data is looked at once more.
	if err := r.checkNoDataLeft(ctx); err != nil {
		return r.undoDrain(ctx, h.failed("leave the cluster", err))
	}
	r.say(nameOf(r.leaving), "leaving the cluster")
	// Once it has left, the machine has no node ID by which the next run could know it.
	if err := r.updateNode(ctx, r.leaving.ID, func(s *swarm.NodeSpec) { s.Labels[labelLeaving] = h.machineID }); err != nil {
		return h.failed("label its node", err)
	}
	// The daemon refuses until it has heard that it is no manager.
	if err := await(ctx, 30*time.Second, func(ctx context.Context) error { return h.act(ctx, "leave", h.daemon.leave) }); err != nil {
		return err
	}
	h.nodeID = ""
	return nil
}

func (r *removal) uninstall(ctx context.Context) error {
	r.say(nameOf(r.leaving), "uninstalling; what was not moved stays in its /var/lib/skein")
	return r.host.act(ctx, "uninstall", r.host.shell.uninstall)
}

func (r *removal) closeFirewalls(ctx context.Context) error {
	// A machine that was taken for dead may have come back, and must not be locked out.
	if err := r.awaitDown(ctx, r.leaving); err != nil {
		return err
	}
	delete(r.hosts, r.leaving.ID)
	return openFirewalls(ctx, r.reachedHosts(), addressesOf(without(r.nodes, r.leaving.ID), nil), r.encrypts())
}

func (r *removal) demoteSurplus(ctx context.Context) error {
	// A dead manager gives up its vote first, so that those who stay keep their quorum.
	n, _ := r.node(r.leaving.ID)
	stillVotes := isManager(n) || n.ManagerStatus != nil
	if len(r.roles.demote) > 0 && stillVotes {
		if err := r.updateNode(ctx, n.ID, func(s *swarm.NodeSpec) { s.Role = swarm.NodeRoleWorker }); err != nil {
			return fmt.Errorf("make node %s a worker: %w", nameOf(n), err)
		}
		err := r.awaitNode(ctx, n.ID, time.Minute, func(n swarm.Node) error {
			if n.ManagerStatus != nil {
				return fmt.Errorf("node %s is still a manager", nameOf(n))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return r.demote(ctx, r.roles.demote...)
}

func (r *removal) removeRecord(ctx context.Context) error {
	// For a dead machine, planForDead has checked the data already.
	if !r.force && r.host != nil {
		if err := r.checkNoDataLeft(ctx); err != nil {
			return fmt.Errorf("remove node %s: %w. To go on without it, add --force", nameOf(r.leaving), err)
		}
	}

	// Only holdsData says what this command must not leave behind. Without force the cluster would also refuse for the spare of a folder,
	// now that Skein is uninstalled and nothing can move.
	if err := r.removeNode(ctx, r.leaving, true); err != nil {
		return err
	}
	r.say(nameOf(r.leaving), "removed")
	return nil
}
