package cli

import (
	"fmt"
	"io"
	"runtime"

	"github.com/spf13/cobra"
)

const intro = `Usage:  skein [OPTIONS] COMMAND

Skein runs containers on a cluster of Linux machines.

First steps:
`

// firstSteps has one command for trying Skein and one for real machines, as README.md has.
const firstSteps = `  skein dev up                     Start a development cluster on this machine
  skein machine add USER@HOST...   Create a cluster of Linux machines over SSH
`

// clientSteps are for a system that cannot be a node.
const clientSteps = `  skein machine add USER@HOST...     Create a cluster of Linux machines over SSH
  skein -H ssh://USER@HOST node ls   Use an existing cluster (or set SKEIN_HOST)
`

// A group is a heading of the help, with its commands in order.
type group struct {
	title string
	names []string
}

// everyday are the commands of the root's help, which must fit one screen. The topics have all others.
var everyday = []group{
	{"Run apps", []string{"status", "deploy", "plan", "logs", "exec", "run", "restart", "scale", "rollback", "stack", "ui"}},
	{"Find out what is wrong", []string{"why", "doctor", "alert", "top", "requests"}},
	{"Parts of apps", []string{"env", "service", "route", "certificate", "secret", "volume", "backup"}},
	{"Cluster", []string{"machine", "node", "upgrade"}},
}

// setHelp gives the root a short help of its own, and topics; the verbs keep docker's.
func setHelp(root *cobra.Command) {
	byDefault := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd != root {
			byDefault(cmd, args)
			return
		}
		writeHelp(cmd.OutOrStdout(), root)
	})
	root.SetHelpCommand(helpCommand())
}

func writeHelp(w io.Writer, root *cobra.Command) {
	steps := firstSteps
	if runtime.GOOS != "linux" {
		steps = clientSteps
	}
	fmt.Fprint(w, intro, steps)
	if runtime.GOOS == "darwin" {
		fmt.Fprint(w, macOSNote)
	}

	writeGroups(w, root, everyday)

	fmt.Fprint(w, "\nMore help:\n")
	for _, topic := range topics {
		fmt.Fprintf(w, "  %-21s %s\n", "skein help "+topic.name, topic.summary)
	}
	fmt.Fprintf(w, "  %-21s %s\n", "skein COMMAND --help", "The options of a command")
}

// writeGroups leaves out the commands that this build does not have.
func writeGroups(w io.Writer, root *cobra.Command, groups []group) {
	for _, g := range groups {
		heading := "\n" + g.title + ":\n"
		for _, name := range g.names {
			if c := child(root, name); c != nil && c.IsAvailableCommand() {
				fmt.Fprintln(w, heading+helpColumn(fmt.Sprintf("  %-*s ", nameWidth(groups), name), c.Short))
				heading = ""
			}
		}
	}
}

func nameWidth(groups []group) (width int) {
	for _, g := range groups {
		for _, name := range g.names {
			width = max(width, len(name))
		}
	}
	return width
}
