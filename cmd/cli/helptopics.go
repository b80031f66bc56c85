// This file has the pages of "skein help TOPIC". Topics are no commands, so "skein docker" stays a mistake.

package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

var topics = []struct {
	name, summary string
	write         func(w io.Writer, root *cobra.Command)
}{
	{"more", "Cron jobs, previews, users, contexts and the rest", writeMoreCommands},
	{"docker", "Docker's commands for one node: ps, images, build, ...", writeNodeCommands},
	{"options", "Options of all commands, such as -H and --context", writeOptions},
}

var lessCommon = []group{
	{"Apps", []string{"apply", "preview", "cron", "autoscale", "config", "network", "port-forward", "freeze", "unfreeze", "rebalance"}},
	{"Find out what has happened", []string{"grep", "audit", "decision"}},
	{"Cluster", []string{"context", "cluster", "swarm", "net", "registry", "user", "token", "page", "migrate"}},
	{"This machine", []string{"daemon", "dev", "demo", "version"}},
}

var ofOneNode = []group{
	{"Containers", []string{
		"ps", "run", "create", "start", "stop", "kill", "rm", "pause", "unpause", "wait", "attach", "cp", "inspect", "stats", "port", "diff",
		"rename", "update", "commit", "export", "container",
	}},
	{"Images", []string{
		"images", "build", "pull", "push", "tag", "rmi", "history", "save", "load", "import", "search", "login", "logout", "image", "builder", "manifest",
	}},
	{"The node", []string{"info", "events", "system"}},
}

// writeMoreCommands ends with the commands that no group names, so that a new one cannot get lost.
func writeMoreCommands(w io.Writer, root *cobra.Command) {
	grouped := []string{"help"}
	for _, g := range slices.Concat(everyday, lessCommon, ofOneNode) {
		grouped = append(grouped, g.names...)
	}

	other := group{title: "Other"}
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() && !slices.Contains(grouped, c.Name()) {
			other.names = append(other.names, c.Name())
		}
	}

	fmt.Fprintln(w, `Commands beyond those of "skein --help" and "skein help docker".`)
	writeGroups(w, root, slices.Concat(lessCommon, []group{other}))
}

func writeNodeCommands(w io.Writer, root *cobra.Command) {
	fmt.Fprintln(w, "These work as in Docker, on the node that you are connected to.")
	fmt.Fprintln(w, "So do logs, exec, restart and top, if you name a container.")
	writeGroups(w, root, ofOneNode)
}

func writeOptions(w io.Writer, root *cobra.Command) {
	fmt.Fprintf(w, "Usage:  skein [OPTIONS] COMMAND\n\nOptions:\n%s\n", helpFlags(root.LocalFlags()))
}

// helpCommand takes the place of Docker's, which knows no topics.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "help [COMMAND|TOPIC]",
		Short:             "Show the help of a command or a topic",
		ValidArgsFunction: completeHelp,
		PersistentPreRun:  func(*cobra.Command, []string) {}, // The root's would set up a client.
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, topic := range topics {
				if slices.Equal(args, []string{topic.name}) {
					topic.write(cmd.OutOrStdout(), cmd.Root())
					return nil
				}
			}

			asked, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return fmt.Errorf(`there is no command or help topic %q: see "skein --help"`, strings.Join(args, " "))
			}
			return asked.Help()
		},
	}
}

func completeHelp(cmd *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	if len(args) == 0 {
		for _, topic := range topics {
			names = append(names, topic.name)
		}
	}

	if parent, rest, err := cmd.Root().Find(args); err == nil && len(rest) == 0 {
		for _, c := range parent.Commands() {
			if c.IsAvailableCommand() {
				names = append(names, c.Name())
			}
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
