package machine

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/site"
)

// extend adds what follows the installation to a plan. All machines join as paused workers.
// With broken paths, a machine that took tasks would lose requests, and a manager could cost the quorum.
func (a *addition) extend(pl *plan) {
	a.describe(pl)
	pl.adviseOnAddresses = a.adviseOnAddresses
	if len(a.firewalled) > 0 {
		pl.trial = a.tryPublicMove
	}
	pl.then(a.moveNodes, a.openFirewalls)
	if a.founder != nil {
		pl.then(a.found)
	}
	pl.then(a.rememberChoices, a.removeLeftovers, a.joinAll, a.tryPaths, a.admit, a.changeRoles, a.warnOfRelays, a.warnOfAddresses)
	a.roles.warnOfShortfall(pl)
	pl.expect(a.checkAdmitted, a.checkEncryption, a.hasManagers(a.roles.living))
}

func (a *addition) installAll(ctx context.Context) error {
	return each(a.named, func(h *host) error { return a.install(ctx, h) })
}

func (a *addition) openFirewalls(ctx context.Context) error {
	return a.openFirewallsTo(ctx, a.addresses)
}

func (a *addition) openFirewallsTo(ctx context.Context, addresses []netip.Addr) error {
	return openFirewalls(ctx, append(a.allHosts(), a.down...), addresses, a.encrypted)
}

func (a *addition) found(ctx context.Context) error {
	h := a.founder
	// Without the label, a daemon that cannot encrypt would found a plain cluster.
	labels := map[string]string{site.LabelEncryption: encryptionOn}
	if a.plainText {
		labels[site.LabelEncryption] = encryptionOff
	}
	if a.privateByDefault {
		labels[labelPrivateByDefault] = "yes"
	}
	a.say(h.String(), "creating the cluster")
	if err := h.act(ctx, "create the cluster", func(ctx context.Context) error { return h.daemon.found(ctx, h.address, labels) }); err != nil {
		return err
	}
	if err := h.readIdentity(ctx); err != nil {
		return err
	}
	a.via = h
	a.hosts[h.nodeID] = h
	return nil
}

func (a *addition) rememberChoices(ctx context.Context) error {
	if err := a.saveContext(ctx); err != nil {
		return err
	}
	if a.plainText && site.ChosenEncryption(a.swarm.Spec.Labels) != encryptionOff {
		if err := a.setEncryption(ctx, encryptionOff, ""); err != nil {
			return err
		}
	}
	return a.rememberManagers(ctx, a.roles)
}

func (a *addition) removeLeftovers(ctx context.Context) error {
	for _, n := range a.leftovers {
		// Without force, the cluster refuses if the node has data after all.
		if err := a.removeNode(ctx, n, false); err != nil {
			return err
		}
	}
	return nil
}

func (a *addition) joinAll(ctx context.Context) error {
	if err := each(a.named, func(h *host) error { return a.join(ctx, h) }); err != nil {
		return err
	}
	for _, h := range a.named {
		a.hosts[h.nodeID] = h
	}
	return a.saveContext(ctx)
}

func (a *addition) join(ctx context.Context, h *host) error {
	isNew := a.isNew(h)
	if h.nodeID == "" {
		a.say(h.String(), "joining")
		if err := tryTCP(ctx, h, []*host{a.via}); err != nil {
			return err
		}
		err := h.act(ctx, "join", func(ctx context.Context) error {
			return h.daemon.join(ctx, h.address, a.via.address, a.swarm.JoinTokens.Worker)
		})
		if err != nil {
			return err
		}
		if err := h.readIdentity(ctx); err != nil {
			return err
		}
	}
	hasMoved := a.hasLeftStoredLogin(ctx, h)
	outside := h.outside(ctx)
	err := a.updateNode(ctx, h.nodeID, func(s *swarm.NodeSpec) {
		// A colleague's login goes into the colleague's context. Without a context, the label is its only place.
		if s.Labels[labelSSH] == "" || a.context.name == "" || hasMoved {
			s.Labels[labelSSH] = h.String()
		}
		if isNew {
			s.Labels[labelJoining] = "yes"
		}
		h.notePublicAddress(s.Labels, outside)
		maps.Copy(s.Labels, a.inherited)
	})
	if err != nil {
		return h.failed("label its node", err)
	}
	return h.failed("wait for its node", a.awaitNode(ctx, h.nodeID, time.Minute, trouble))
}

// admit lets the new machines take tasks. A node that its owner has paused or drained stays so.
func (a *addition) admit(ctx context.Context) error {
	return each(a.named, func(h *host) error {
		return h.failed("activate its node", a.updateNode(ctx, h.nodeID, func(s *swarm.NodeSpec) {
			if isJoining(swarm.Node{Spec: *s}) {
				s.Availability = swarm.NodeAvailabilityActive
			}
			delete(s.Labels, labelJoining)
			delete(s.Labels, labelLeaving)
		}))
	})
}

func (a *addition) changeRoles(ctx context.Context) error {
	if err := a.promote(ctx, a.roles.promote); err != nil {
		return err
	}
	return a.demote(ctx, a.roles.demote...)
}

func (a *addition) checkAdmitted() error {
	for _, h := range a.named {
		if a.isNew(h) {
			return fmt.Errorf("machine %s has joined, but is still paused: run the command again", h)
		}
		n, _ := a.node(h.nodeID)
		if err := trouble(n); err != nil {
			return err
		}
	}
	return nil
}
