package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/context/store"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/printable"
)

// homeVerbs act on the machine that they are sent to, so no other manager may stand in for a context's home node. A group stands for
// all its verbs.
var homeVerbs = []string{
	"attach", "commit", "container", "cp", "create", "diff", "export", "kill", "pause", "port", "ps", "rename", "rm", "run", "start",
	"stats", "stop", "unpause", "update", "wait",
	"builder prune", "history", "image", "images", "import", "load", "pull", "push", "registry prune", "rmi", "save", "tag",
	"network connect", "network disconnect", "network prune",
	"volume create", "volume inspect", "volume ls", "volume prune", "volume rm",
	"migrate", "swarm unlock", "system df", "system dial-stdio", "system prune",
}

// clusterVerbs are the exceptions within the groups of homeVerbs.
var clusterVerbs = []string{"container exec", "image build", "image policy"}

// clusterFlags turn one of the homeVerbs into a command for the cluster.
var clusterFlags = []string{"all-nodes", "cluster", "like", "node", "nodes"}

// membershipVerbs change which cluster the home node is in.
var membershipVerbs = []string{"swarm init", "swarm join", "swarm leave", "swarm restore"}

func scopeOf(cmd *cobra.Command) daemon.Scope {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	covers := func(verb string) bool { return strings.HasPrefix(path+" ", verb+" ") }
	isSet := func(name string) bool {
		flag := cmd.Flags().Lookup(name)
		return flag != nil && flag.Value.String() != flag.DefValue
	}
	switch {
	case slices.Contains(membershipVerbs, path):
		return daemon.Membership
	case slices.ContainsFunc(clusterVerbs, covers), slices.ContainsFunc(clusterFlags, isSet):
		return daemon.AnyManager
	case slices.ContainsFunc(homeVerbs, covers):
		return daemon.HomeNode
	}
	return daemon.AnyManager
}

// furtherConnections says how many connections a verb needs beside its first: one for Docker's client, and one for the stream of an exec.
var furtherConnections = map[string]int{"container exec": 2, "exec": 2, "logs": 1, "scale": 1}

// connectAhead has verbs open their connections side by side, before they ask anything.
func connectAhead(root *cobra.Command, d daemon.Client) {
	for path, further := range furtherConnections {
		c := descendant(root, path)
		run := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			d.ConnectAhead(cmd, further)
			return run(cmd, args)
		}
	}
}

// checkContextFirst is for a verb that announces each change before it is sent, and would go on announcing after the user's no.
func checkContextFirst(c *cobra.Command, d daemon.Client) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := d.CheckContext(cmd, true); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// afterRun passes the result of a verb through a function.
func afterRun(c *cobra.Command, then func(cmd *cobra.Command, args []string, err error) error) {
	if run := c.RunE; run != nil {
		c.RunE = func(cmd *cobra.Command, args []string) error { return then(cmd, args, run(cmd, args)) }
	}
}

// extendContexts keeps the record of a context in step with the verbs that change what it leads to.
func extendContexts(root *cobra.Command, d daemon.Client, docker command.Cli) {
	child(root, "context").AddCommand(acceptCommand(d, docker))
	afterRun(descendant(root, "context create"), func(_ *cobra.Command, args []string, err error) error {
		if err != nil {
			return err
		}
		return daemon.UpdateContext(docker, args[0], func(c *daemon.Context) { c.CreatedBySkein = true })
	})
	afterRun(descendant(root, "context update"), func(cmd *cobra.Command, args []string, err error) error {
		if err != nil || !cmd.Flags().Changed("docker") {
			return err
		}
		return daemon.ResetHome(docker, args[0])
	})
	afterRun(descendant(root, "context rm"), func(_ *cobra.Command, _ []string, err error) error {
		return errors.Join(err, daemon.ForgetRemovedContext(docker))
	})
	for _, verb := range membershipVerbs {
		afterRun(descendant(root, verb), func(cmd *cobra.Command, _ []string, err error) error {
			if err != nil {
				return err
			}
			if err := d.FollowMembership(cmd.Context(), docker); err != nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "WARNING: the context does not know of this change (%s). Run: skein context accept %s\n",
					printable.Line(err.Error()), docker.CurrentContext())
			}
			return nil
		})
	}
}

func acceptCommand(d daemon.Client, docker command.Cli) *cobra.Command {
	return &cobra.Command{
		Use:   "accept CONTEXT [USER@HOST]",
		Short: "Accept a rebuilt or recovered cluster, or choose another home node",
		Long: `Have a context take the cluster that now answers at its home node. With a machine, that becomes the home node first.
For a context that uses TCP, name the machine as tcp://HOST:PORT.`,
		Example: "  skein context accept staging\n  skein context accept prod root@b",
		Args:    cobra.RangeArgs(1, 2),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
			if _, err := d.Docker(cmd); err == nil && len(args) == 0 {
				names, _ = store.Names(docker.ContextStore()) // A completion has nowhere to report an error.
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			target := ""
			if len(args) == 2 {
				target = args[1]
			}
			record, err := daemon.AcceptContext(cmd.Context(), docker, args[0], target)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), printable.Line(record.Summary()))
			return err
		},
	}
}
