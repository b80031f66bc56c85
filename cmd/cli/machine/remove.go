package machine

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/volume"
)

// drainLimit is for the tasks of a node to move or stop.
const drainLimit = 10 * time.Minute

// removal is one run of "machine rm".
type removal struct {
	progress
	node  swarm.Node
	host  *host
	rest  []swarm.Node
	entry *host // a manager that stays, or the heir
	heir  *host // a worker that becomes a manager in its place
	force bool
}

func removeCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rm [OPTIONS] NAME", Aliases: []string{"remove"}, Short: "Take a machine out of the cluster, and uninstall Skein", Args: cobra.ExactArgs(1), ValidArgsFunction: completeNodes(d),
		Long: "Move the machine's volumes and tasks to other nodes, take it out of the cluster, and remove the package. What is left in /var/lib/skein stays.",
	}
	agreed := consentFlags(cmd)
	force := cmd.Flags().Bool("force", false, "Leave data behind that cannot be moved; tasks that need it wait")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		nodes, err := listNodes(d, cmd)
		if err != nil {
			return err
		}
		r, err := planRemoval(nodes, args[0])
		if err != nil {
			return err
		}
		if err := r.host.readFacts(cmd.Context()); err != nil {
			return fmt.Errorf("%w\nIf it is gone for good: skein node rm --force %s", err, nameOf(r.node))
		}
		r.out, r.force = cmd.OutOrStdout(), *force
		fmt.Fprintf(r.out, "Machine %s (%s) hands over its volumes and tasks, leaves the cluster, and loses the package. Its own containers stop.\n", nameOf(r.node), r.host)
		if r.heir != nil {
			fmt.Fprintf(r.out, "Machine %s becomes a manager in its place.\n", r.heir)
		}
		if yes, err := agreed.given(cmd); !yes {
			return err
		}
		docker, err := d.Docker(cmd)
		if err != nil {
			return err
		}
		return again(r.carryOut(cmd.Context(), docker))
	}
	return cmd
}

func planRemoval(nodes []swarm.Node, name string) (r *removal, err error) {
	r = &removal{}
	if r.node, err = find(nodes, name); err != nil {
		return nil, err
	}
	if r.host, err = hostOf(r.node); err != nil {
		return nil, err
	}
	r.rest = slices.DeleteFunc(slices.Clone(nodes), func(n swarm.Node) bool { return n.ID == r.node.ID })
	managers := 0
	for _, n := range r.rest {
		if isManager(n) {
			managers++
		} else if h, err := hostOf(n); err == nil && trouble(n) == nil && r.heir == nil {
			r.heir = h
		}
	}
	if !isManager(r.node) || managers%2 == 1 {
		r.heir = nil
	}
	if r.entry = managerBesides(nodes, r.node.ID); r.entry == nil {
		r.entry = r.heir
	}
	if r.entry == nil {
		return nil, fmt.Errorf(`no other working machine that was added by SSH can manage the cluster: add one first. To end the cluster, run "skein swarm leave --force" on %s`, r.host)
	}
	return r, nil
}

// carryOut removes the node last: its record is what the next run goes on from.
func (r *removal) carryOut(ctx context.Context, docker command.Cli) error {
	name := nameOf(r.node)
	if r.heir != nil {
		r.say(r.heir.String(), "becoming a manager")
		own := through(r.host)
		defer own.Close()
		if err := own.setRole(ctx, r.heir.nodeID, swarm.NodeRoleManager); err != nil {
			return r.heir.failed("make it a manager", err)
		}
	}
	if m, ok := daemon.MachineOf(docker, docker.CurrentContext()); ok && m.String() == r.host.String() && docker.CurrentContext() != command.DefaultContextName {
		fmt.Fprintf(r.out, "The context %s leads to %s from here on.\n", docker.CurrentContext(), r.entry)
		if err := daemon.SetContext(docker, docker.CurrentContext(), r.entry.Machine); err != nil {
			return err
		}
	}
	c := through(r.entry)
	defer c.Close()
	if r.host.facts.is("member") {
		if err := r.leave(ctx, c); err != nil {
			return err
		}
	}
	r.say(name, "uninstalling")
	if err := r.host.do(ctx, "uninstall", "uninstall"); err != nil {
		return err
	}
	var hosts []*host
	var addresses []netip.Addr
	for _, n := range r.rest {
		if h, err := hostOf(n); err == nil && trouble(n) == nil {
			hosts = append(hosts, h)
		}
		addresses = append(addresses, addressOf(n))
	}
	encrypted, err := r.entry.encrypts(ctx)
	if err == nil {
		err = openFirewalls(ctx, hosts, addresses, encrypted)
	}
	if err != nil {
		return err
	}
	err = await(ctx, 15*time.Second, func(ctx context.Context) error { // until it counts as down
		_, err := c.NodeRemove(ctx, r.node.ID, client.NodeRemoveOptions{Force: r.force})
		return err
	})
	if err == nil {
		r.say(name, "removed; what was not moved is in its /var/lib/skein")
	}
	return r.host.failed("remove its node", err)
}

func (r *removal) leave(ctx context.Context, c cluster) error {
	name, id := nameOf(r.node), r.node.ID
	if err := r.host.do(ctx, "start its daemon", "start"); err != nil {
		return err
	}
	if err := c.awaitNode(ctx, id, time.Minute, trouble); err != nil {
		return r.host.failed("wait for its node", err)
	}
	r.say(name, "moving its volumes and tasks")
	if _, err := r.entry.run(ctx, nil, "verb", "node", "update", "--availability", "drain", "--move-volumes", id); err != nil {
		return r.host.failed("drain it", err)
	}
	if err := c.awaitEmpty(ctx, id, drainLimit); err != nil {
		return r.host.failed("drain it", err)
	}
	if err := r.moveRest(ctx); err != nil {
		return r.host.failed("it stays in the cluster, drained", err)
	}
	r.say(name, "leaving the cluster")
	if err := c.setRole(ctx, id, swarm.NodeRoleWorker); err != nil {
		return r.host.failed("make it a worker", err)
	}
	api := r.host.api()
	defer api.Close()
	return r.host.failed("leave", await(ctx, 30*time.Second, func(ctx context.Context) error { // until it knows that it is no manager
		_, err := api.SwarmLeave(ctx, client.SwarmLeaveOptions{})
		return err
	}))
}

// moveRest moves the volumes that no service has taken along. Without --force it refuses to leave data behind, such as a bind.
func (r *removal) moveRest(ctx context.Context) error {
	var all []volume.Volume
	if err := r.entry.get(ctx, volume.Path+"?node="+r.node.ID, &all); err != nil {
		return err
	}
	var errs []error
	for _, v := range all {
		i := slices.IndexFunc(v.Copies, func(cp volume.Copy) bool {
			return cp.NodeID == r.node.ID && (!cp.Empty || len(cp.Users) > 0) && !slices.Contains([]volume.State{volume.New, volume.Spare, volume.StandingBy}, cp.State)
		})
		if i < 0 || v.Kind == volume.Cluster {
			continue
		}
		err := errors.New("only named volumes are moved")
		if v.Kind == volume.Named {
			r.say(nameOf(r.node), "moving volume %s", v.Name)
			_, err = r.entry.run(ctx, nil, "verb", "volume", "mv", "--from", r.node.ID, "--", v.Name, r.entry.nodeID)
		}
		if err != nil && r.force {
			r.say(nameOf(r.node), "%s stays behind: %v", v.Name, err)
		} else if err != nil {
			errs = append(errs, fmt.Errorf("its data %q would stay behind: %w. Copy it yourself, and add --force", v.Name, err))
		}
	}
	return errors.Join(errs...)
}
