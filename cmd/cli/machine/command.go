// Package machine manages the machines of a cluster from a laptop, by the user's own ssh.
// All its verbs run on one planner: see DESIGN.md.
package machine

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/remote"
)

// Command is "skein machine".
func Command(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "machine", Short: "Add, replace, reboot and remove the machines of a cluster over SSH"}
	list := daemon.ListCommand(d, "List the machines", "/nodes", output.Table[swarm.Node]{
		Header: []string{"NAME", "ROLE", "STATE", "AVAILABILITY", "ADDRESS", "SSH", "VERSION"},
		Row: func(n swarm.Node) []string {
			return []string{n.Description.Hostname, string(n.Spec.Role), string(n.Status.State), string(n.Spec.Availability), addressOf(n).String(),
				n.Spec.Labels[labelSSH], n.Description.Engine.EngineVersion}
		},
	})
	cmd.AddCommand(addCommand(d), list, replaceCommand(d), removeCommand(d), rebootCommand(d), restoreCommand(d))
	return cmd
}

func completeNodes(d daemon.Client) cobra.CompletionFunc {
	return daemon.Complete(d, "/nodes", func(n swarm.Node) string { return n.Description.Hostname })
}

// planOptions are the flags that the planner's verbs share.
type planOptions struct {
	consent
	release, contextName string
	// makesContext is set for a verb that begins a context if the command line selects no cluster.
	makesContext bool
}

func planFlags(cmd *cobra.Command) *planOptions {
	o := &planOptions{}
	cmd.Flags().BoolVarP(&o.yes, "yes", "y", false, "Do not ask for confirmation")
	cmd.Flags().BoolVar(&o.planOnly, "plan", false, "Show the plan and change nothing")
	return o
}

func (o *planOptions) offFlag(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&o.off, "confirm-off", nil, "Names of unreachable machines that you know to be switched off or wiped; --yes does not confirm that")
}

func (o *planOptions) run(d daemon.Client, cmd *cobra.Command, v verb) error {
	w, err := newSSHWorld(d, cmd, o)
	if err != nil {
		return err
	}

	if o.contextName == "" {
		if err := d.CheckContext(cmd, !o.planOnly); err != nil {
			return err
		}
	}
	return newPlanner(w, cmd.OutOrStdout(), o.consent).run(cmd.Context(), v)
}

// newMachineFlags adds the flags of a verb that takes new machines. The result reads their logins into v.
func newMachineFlags(cmd *cobra.Command, o *planOptions, v *addVerb) (parse func(logins []string) error) {
	f := cmd.Flags()
	f.StringVar(&o.release, "release", "", "Directory of the release to install (default: the one that was installed with this client)")
	f.BoolVar(&v.plainText, "plain-text", false, "Accept unencrypted traffic between nodes")
	addresses := f.StringToString("address", nil, "USER@HOST=ADDRESS: where other nodes reach a machine (default: on a shared private network, or where ssh does)")
	return func(logins []string) error { return v.parse(logins, *addresses) }
}

func (v *addVerb) parse(logins []string, addresses map[string]string) error {
	if v.managers < 0 || v.managers > maxManagers {
		return fmt.Errorf("--managers %d: want 1 to %d", v.managers, maxManagers)
	}
	for name := range addresses {
		if !slices.Contains(logins, name) {
			return fmt.Errorf("--address names %.100q, which is none of the machines", name)
		}
	}
	v.addresses = map[remote.Machine]netip.Addr{}
	for _, text := range logins {
		login, err := remote.Parse(text)
		if err != nil {
			return err
		}
		if address, ok := addresses[text]; ok {
			if v.addresses[login], err = netip.ParseAddr(address); err != nil {
				return fmt.Errorf("--address of %s: %w", text, err)
			}
		}
		if !slices.Contains(v.logins, login) {
			v.logins = append(v.logins, login)
		}
	}
	return nil
}

const addHelp = `Check the machines, install Skein on them, and create a cluster or join the one of the current context. It shows its plan first, and can be
run again after any failure. It logs in with your own ssh client, as root or as a user with passwordless sudo. Packages are uploaded from this computer, so the
machines do not download Skein.`

func addCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "add [OPTIONS] USER@HOST...", Short: "Install Skein on machines, and create or join a cluster", Long: addHelp, Args: cobra.MinimumNArgs(1),
		Example: "  skein machine add root@a root@b root@c\n  skein machine add --name staging --release ./dist ann@d:2222",
	}
	v := &addVerb{}
	o := planFlags(cmd)
	o.makesContext = true
	parse := newMachineFlags(cmd, o, v)
	cmd.Flags().StringVar(&o.contextName, "name", "", `Context of the cluster; a new name creates a new cluster (default: the current context, or "skein")`)
	cmd.Flags().IntVar(&v.managers, "managers", 0, "Number of managers from now on (default: as set before; otherwise 1, or 3 once there are three nodes)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := parse(args); err != nil {
			return err
		}
		return o.run(d, cmd, v)
	}
	return cmd
}

func replaceCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "replace [OPTIONS] NAME [USER@HOST]", Short: "Replace a dead or reinstalled machine", Args: cobra.RangeArgs(1, 2), ValidArgsFunction: completeNodes(d),
		Long: "Remove a lost machine's node, add a new machine with its labels, and restore the number of managers. Without USER@HOST the new machine\n" +
			"is at the old login. The plan names the data that was only on the old machine. You must confirm that it is switched off or wiped.",
		Example: "  skein machine replace c root@d\n  skein machine replace --yes --confirm-off a a",
	}
	v := &replaceVerb{}
	o := planFlags(cmd)
	o.offFlag(cmd)
	parse := newMachineFlags(cmd, o, &v.add)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v.name = args[0]
		if err := parse(args[1:]); err != nil {
			return err
		}
		return o.run(d, cmd, v)
	}
	return cmd
}

func removeCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rm [OPTIONS] NAME", Aliases: []string{"remove"}, Short: "Take a machine out of the cluster, and uninstall Skein", Args: cobra.ExactArgs(1), ValidArgsFunction: completeNodes(d),
		Long: "Move the machine's volumes and tasks to other nodes, take it out of the cluster, and remove the package. What is left in /var/lib/skein stays.",
	}
	v := &removeVerb{}
	o := planFlags(cmd)
	o.offFlag(cmd)
	cmd.Flags().BoolVar(&v.force, "force", false, "Leave data behind that cannot be moved; tasks that need it wait")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v.name = args[0]
		return o.run(d, cmd, v)
	}
	return cmd
}

func rebootCommand(d daemon.Client) *cobra.Command {
	v := &rebootVerb{}
	cmd := &cobra.Command{
		Use: "reboot [OPTIONS] [NAME...]", Short: "Reboot machines, one at a time", ValidArgsFunction: completeNodes(d),
		Long: "Reboot the named machines, or all. Each is drained first, and the next waits until it is back and all services run as many tasks as before.\n" +
			"A task whose volume is on the machine stops until then.",
	}
	o := planFlags(cmd)
	cmd.Flags().DurationVar(&v.timeout, "timeout", 15*time.Minute, "Time for a machine to come back, and for the services to recover")
	cmd.Flags().BoolVar(&v.force, "force", false, "Stop the members of a set although another is missing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v.names = args
		return o.run(d, cmd, v)
	}
	return cmd
}
