package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/memberset"
)

// rebooting is one run of "machine reboot".
type rebooting struct {
	progress
	nodes   []swarm.Node
	timeout time.Duration
	force   bool
}

func rebootCommand(d daemon.Client) *cobra.Command {
	r := &rebooting{}
	cmd := &cobra.Command{
		Use: "reboot [OPTIONS] [NAME...]", Short: "Reboot machines, one at a time", ValidArgsFunction: completeNodes(d),
		Long: "Reboot the named machines, or all. Each is drained first, and the next waits until it is back and all services run as many tasks as before.\n" +
			"A task whose volume is on the machine stops until then.",
	}
	agreed := consentFlags(cmd)
	cmd.Flags().DurationVar(&r.timeout, "timeout", 15*time.Minute, "Time for a machine to come back, and for the services to recover")
	cmd.Flags().BoolVar(&r.force, "force", false, "Stop the members of a set although another is missing")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		r.out = cmd.OutOrStdout()
		if r.nodes, err = listNodes(d, cmd); err != nil {
			return err
		}
		order, err := rebootOrder(r.nodes, args)
		if err != nil {
			return err
		}
		var names []string
		for _, n := range order {
			names = append(names, nameOf(n))
		}
		fmt.Fprintf(r.out, "These machines are drained and rebooted, one at a time: %s\n", strings.Join(names, ", "))
		if yes, err := agreed.given(cmd); !yes {
			return err
		}
		for i, n := range order {
			if err := r.reboot(cmd.Context(), n); err != nil {
				return fmt.Errorf("%w\nTo go on: skein machine reboot %s", err, strings.Join(names[i:], " "))
			}
		}
		fmt.Fprintln(r.out, `All are back. "skein rebalance" levels their tasks.`)
		return nil
	}
	return cmd
}

// rebootOrder puts a machine first whose reboot was cut off, and the leader last.
func rebootOrder(nodes []swarm.Node, names []string) (order []swarm.Node, _ error) {
	for _, name := range names {
		if _, err := find(nodes, name); err != nil {
			return nil, err
		}
	}
	for _, n := range nodes {
		if len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { found, _ := find(nodes, name); return found.ID == n.ID }) {
			continue
		}
		if _, err := hostOf(n); err != nil {
			return nil, err
		}
		order = append(order, n)
	}
	rank := func(n swarm.Node) int {
		switch {
		case n.Spec.Labels[labelRebooting] != "":
			return 0
		case n.ManagerStatus != nil && n.ManagerStatus.Leader:
			return 2
		}
		return 1
	}
	slices.SortStableFunc(order, func(a, b swarm.Node) int { return rank(a) - rank(b) })
	return order, nil
}

func (r *rebooting) reboot(ctx context.Context, n swarm.Node) error {
	h, err := hostOf(n)
	if err != nil {
		return err
	}
	c := through(cmp.Or(managerBesides(r.nodes, n.ID), h))
	defer c.Close()
	if err := h.readFacts(ctx); err != nil {
		return err
	}
	nodes, err := c.nodes(ctx)
	for _, other := range nodes {
		if other.ID != n.ID && (isManager(other) || other.Spec.Labels[labelRebooting] != "") {
			err = errors.Join(err, trouble(other))
		}
	}
	before, listErr := running(ctx, c)
	forceDrain, membersErr := r.checkMembers(ctx, c, n.ID)
	if err = errors.Join(err, listErr, membersErr); err != nil {
		return h.failed("it is not rebooted", err)
	}
	r.say(nameOf(n), "draining")
	err = c.update(ctx, n.ID, func(s *swarm.NodeSpec) {
		s.Labels[labelRebooting] = cmp.Or(s.Labels[labelRebooting], string(s.Availability))
		s.Availability = swarm.NodeAvailabilityDrain
		if forceDrain {
			s.Labels[memberset.LabelForceDrain] = "on"
		}
	})
	if err == nil {
		err = c.awaitEmpty(ctx, n.ID, drainLimit)
	}
	if err != nil {
		return h.failed("drain it", err)
	}
	r.say(nameOf(n), "rebooting")
	if err := r.restart(ctx, h); err != nil {
		return err
	}
	if err := c.awaitNode(ctx, n.ID, r.timeout, trouble); err != nil {
		return h.failed(`wait for its node (a locked manager needs "skein swarm unlock")`, err)
	}
	err = c.update(ctx, n.ID, func(s *swarm.NodeSpec) {
		s.Availability = cmp.Or(swarm.NodeAvailability(s.Labels[labelRebooting]), s.Availability)
		delete(s.Labels, labelRebooting)
	})
	if err != nil {
		return h.failed("end its drain", err)
	}
	r.say(nameOf(n), "back; waiting for the services")
	return await(ctx, r.timeout, func(ctx context.Context) error {
		now, err := running(ctx, c)
		for name, s := range now {
			if s.RunningTasks < min(before[name].RunningTasks, s.DesiredTasks) {
				return fmt.Errorf(`service %s runs %d tasks, and ran %d: see "skein why %[1]s"`, name, s.RunningTasks, before[name].RunningTasks)
			}
		}
		return err
	})
}

func (r *rebooting) restart(ctx context.Context, h *host) error {
	boot := h.facts.get("boot")
	if err := h.do(ctx, "reboot", "reboot"); err != nil {
		return err
	}
	return await(ctx, r.timeout, func(ctx context.Context) error {
		if err := h.readFacts(ctx); err != nil || h.facts.get("boot") != boot {
			return err
		}
		return fmt.Errorf("machine %s has not gone down", h)
	})
}

// running returns the tasks of each service that is no job.
func running(ctx context.Context, c cluster) (map[string]swarm.ServiceStatus, error) {
	r, err := c.ServiceList(ctx, client.ServiceListOptions{Status: true})
	all := map[string]swarm.ServiceStatus{}
	for _, s := range r.Items {
		if s.ServiceStatus != nil && s.Spec.Mode.ReplicatedJob == nil && s.Spec.Mode.GlobalJob == nil {
			all[s.Spec.Name] = *s.ServiceStatus
		}
	}
	return all, err
}
