package machine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/memberset"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// rebootVerb is "machine reboot".
type rebootVerb struct {
	names   []string
	timeout time.Duration
	force   bool
}

func (v *rebootVerb) plan(ctx context.Context, p *planner) (*plan, error) {
	if err := p.connect(ctx); err != nil {
		return nil, err
	}
	order, err := p.rebootOrder(v.names)
	if err != nil {
		return nil, err
	}
	pl := &plan{}
	var names []string
	for i, n := range order {
		h, err := p.hostOf(ctx, n)
		if err != nil {
			return nil, err
		}
		names = append(names, nameOf(n))
		pl.then(func(ctx context.Context) error {
			r := &rebooting{planner: p, options: v, host: h, name: nameOf(n)}
			if err := r.reboot(ctx); err != nil {
				return fmt.Errorf("%w\nTo skip the machines that are done: skein machine reboot %s", err, shellquote.Words(names[i:]))
			}
			return nil
		})
		pl.expect(func() error {
			now, _ := p.node(n.ID)
			return trouble(now)
		})
	}
	if len(p.nodes) == 1 {
		pl.describe("Machine %s is rebooted.\nWARNING: it is the only machine, so all apps are down until it is back.", names[0])
		return pl, nil
	}
	pl.describe("These machines are drained and rebooted, one at a time: %s", strings.Join(names, ", "))
	volumes, err := p.cluster().volumes(ctx, "")
	if err != nil {
		// The list only feeds a warning, and a reboot may be the repair of whatever has failed.
		pl.describe("WARNING: could not find out which services have their data on these machines: %v", err)
	}
	warnOfOutages(pl, order, volumes)
	pl.describe(`Tasks do not move back by themselves: run "skein rebalance --apply" afterwards.`)
	p.warnOfQuorum(pl, order)
	return pl, nil
}

// warnOfQuorum says whether the first reboot would be refused now, and whether one takes the quorum away.
func (p *planner) warnOfQuorum(pl *plan, order []swarm.Node) {
	if err := p.checkOthers(order[0].ID); err != nil {
		pl.describe("WARNING: %v.", err)
	}
	if slices.ContainsFunc(order, isManager) && p.listedManagers() < usualManagers {
		pl.describe("WARNING: with fewer than three managers there is no quorum while one reboots. Apps keep running, but nothing is deployed or rescheduled.")
	}
}

// warnOfOutages names the services whose tasks cannot move away, because their data is on a machine that reboots.
func warnOfOutages(pl *plan, order []swarm.Node, volumes []volume.Volume) {
	servicesByNode := map[string][]string{}
	for _, v := range volumes {
		for _, c := range v.Copies {
			if c.Bound {
				servicesByNode[c.NodeID] = append(servicesByNode[c.NodeID], c.Users...)
			}
		}
	}
	for _, n := range order {
		services := servicesByNode[n.ID]
		if len(services) == 0 {
			continue
		}
		slices.Sort(services)
		pl.describe("WARNING: tasks of %s have their data on %s, so they are down until it is back.", strings.Join(slices.Compact(services), ", "), nameOf(n))
	}
}

// rebootOrder puts a machine first whose reboot was cut off, and the leader last.
func (p *planner) rebootOrder(names []string) (order []swarm.Node, _ error) {
	chosen := map[string]bool{}
	for _, name := range names {
		n, err := p.find(name)
		if err != nil {
			return nil, err
		}
		chosen[n.ID] = true
	}
	for _, n := range p.nodes {
		if len(names) == 0 || chosen[n.ID] {
			order = append(order, n)
		}
	}
	rank := func(n swarm.Node) int {
		switch {
		case isDrainedForReboot(n.Spec):
			return 0
		case isLeader(n):
			return 2
		}
		return 1
	}
	slices.SortStableFunc(order, func(a, b swarm.Node) int { return rank(a) - rank(b) })
	return order, nil
}

// rebooting is the reboot of one machine.
type rebooting struct {
	*planner
	options *rebootVerb
	host    *host
	name    string
}

func (r *rebooting) reboot(ctx context.Context) error {
	h := r.host
	if err := r.refresh(ctx); err != nil {
		return err
	}
	r.avoid(ctx, h.nodeID)
	if err := h.readFacts(ctx); err != nil {
		return err
	}
	var before []swarm.Service
	err := await(ctx, electionLimit, func(ctx context.Context) (err error) {
		before, err = r.cluster().services(ctx)
		return err
	})
	if err != nil {
		return r.via.failed("list the services", err)
	}
	n, _ := r.node(h.nodeID)
	if boot := n.Spec.Labels[labelBoot]; isDrainedForReboot(n.Spec) && boot != "" && boot != h.facts.get("boot") {
		r.say(r.name, "it has rebooted since the command was interrupted; for another reboot, run the command again")
	} else {
		if err := r.drain(ctx, before); err != nil {
			return h.failed("it was not rebooted", err)
		}
		if err := r.checkAfterDrain(ctx); err != nil {
			return h.failed("it was not rebooted", err)
		}
		if err := r.restart(ctx); err != nil {
			return err
		}
	}
	if err := r.awaitNode(ctx, h.nodeID, r.options.timeout, trouble); err != nil {
		return h.failed(`wait for its node (a locked manager needs "skein swarm unlock")`, err)
	}
	if err := r.endDrain(ctx); err != nil {
		return h.failed("end its drain", err)
	}
	r.say(r.name, "back; waiting for the services")
	return r.awaitServices(ctx, before)
}

func (r *rebooting) drain(ctx context.Context, services []swarm.Service) error {
	id := r.host.nodeID
	// The tasks of the only machine have nowhere to go, and its shutdown stops them in order.
	// Undrained, it starts them again even if this command does not live to see it.
	if len(r.nodes) == 1 {
		return nil
	}
	if err := r.checkOthers(r.host.nodeID); err != nil {
		return err
	}
	// A cluster without member sets may be too old to be asked about them.
	hasSets := slices.ContainsFunc(services, func(s swarm.Service) bool { return s.Spec.Labels[memberset.Label] != "" })
	if hasSets && !r.options.force {
		obstacles, err := r.cluster().drainObstacles(ctx, id)
		if err != nil {
			return err
		}
		if len(obstacles) > 0 {
			return fmt.Errorf("%s: repair the set first, or use --force", printable.Line(strings.Join(obstacles, "; ")))
		}
	}
	r.say(r.name, "draining")
	err := r.updateNode(ctx, id, func(s *swarm.NodeSpec) {
		if !isDrainedForReboot(*s) {
			s.Labels[labelRebooting] = string(s.Availability)
		}
		s.Labels[labelBoot] = r.host.facts.get("boot")
		s.Availability = swarm.NodeAvailabilityDrain
		if hasSets && r.options.force {
			s.Labels[memberset.LabelForceDrain] = "on"
		}
	})
	if err != nil {
		return err
	}
	return r.awaitEmpty(ctx, id)
}

// checkOthers refuses while another manager is missing, or another machine has not come back from its reboot.
func (p *planner) checkOthers(nodeID string) error {
	for _, other := range without(p.nodes, nodeID) {
		if err := trouble(other); err != nil && (isManager(other) || isDrainedForReboot(other.Spec)) {
			return fmt.Errorf("%w, and no other machine is rebooted until it is back, replaced or removed", err)
		}
	}
	return nil
}

// checkAfterDrain looks again, because a drain can take minutes. A machine that may not reboot gets its tasks back.
func (r *rebooting) checkAfterDrain(ctx context.Context) error {
	if err := r.confirmLock(ctx); err != nil {
		return err
	}
	if err := r.refresh(ctx); err != nil {
		return err
	}
	if err := r.checkOthers(r.host.nodeID); err != nil {
		return errors.Join(err, r.endDrain(ctx))
	}
	return nil
}

func (r *rebooting) endDrain(ctx context.Context) error {
	// The lock may have expired while the only manager was away.
	if err := r.confirmLock(ctx); err != nil {
		return err
	}
	return r.updateNode(ctx, r.host.nodeID, func(s *swarm.NodeSpec) {
		if isDrainedForReboot(*s) {
			s.Availability = swarm.NodeAvailability(s.Labels[labelRebooting])
		}
		delete(s.Labels, labelRebooting)
		delete(s.Labels, labelBoot)
	})
}

func (r *rebooting) restart(ctx context.Context) error {
	h := r.host
	boot := h.facts.get("boot")
	r.say(r.name, "rebooting")
	if err := h.act(ctx, "reboot", h.shell.reboot); err != nil {
		return err
	}
	return await(ctx, r.options.timeout, func(ctx context.Context) error {
		if err := h.readFacts(ctx); err != nil {
			return err
		}
		if h.facts.get("boot") == boot {
			return fmt.Errorf("machine %s has not gone down", h)
		}
		// The login is new, and any other machine has another boot ID too.
		found, err := h.shell.identify(ctx)
		if err == nil && found.nodeID != h.nodeID {
			err = errOtherMachine
		}
		return h.failed(`wait for its node (a locked manager needs "skein swarm unlock")`, err)
	})
}

// awaitServices waits until each service that is no job runs as many tasks as before.
func (r *rebooting) awaitServices(ctx context.Context, before []swarm.Service) error {
	ran := map[string]uint64{}
	for _, s := range before {
		if s.ServiceStatus != nil && s.Spec.Mode.ReplicatedJob == nil && s.Spec.Mode.GlobalJob == nil {
			ran[s.Spec.Name] = s.ServiceStatus.RunningTasks
		}
	}
	return await(ctx, r.options.timeout, func(ctx context.Context) error {
		now, err := r.cluster().services(ctx)
		for _, s := range now {
			name, status := s.Spec.Name, s.ServiceStatus
			if status != nil && status.RunningTasks < min(ran[name], status.DesiredTasks) {
				return fmt.Errorf(`service %s runs %d tasks, but ran %d before the reboot: see "skein why %[1]s"`, name, status.RunningTasks, ran[name])
			}
		}
		return err
	})
}
