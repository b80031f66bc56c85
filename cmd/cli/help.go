package cli

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const intro = `Usage:  skein [OPTIONS] COMMAND

Skein runs containers on a cluster of Linux machines. It has the commands of
docker, and more for deploying and operating apps.

First steps:
`

const firstSteps = `  skein demo                       See it all here; nothing is left behind
  skein dev up                     Start three nodes here, to play with
  skein machine add USER@HOST...   Create a cluster of Linux machines over SSH
  skein daemon                     Run a node here, then "skein swarm init"
  skein deploy                     Deploy the Compose file of this directory
  skein status                     See how your apps are doing
`

// clientSteps are for a system that cannot be a node.
const clientSteps = `  skein machine add USER@HOST...     Create a cluster of Linux machines over SSH
  skein -H ssh://USER@HOST node ls   Use an existing cluster (or set SKEIN_HOST)
  skein deploy                       Deploy the Compose file of this directory
  skein status                       See how your apps are doing
`

// groups is the order of the root's help; verbs that no group names come last.
var groups = []struct {
	title string
	names []string
}{
	{"Run apps", []string{"status", "deploy", "plan", "logs", "exec", "restart", "scale", "rollback", "stack", "ui"}},
	{"Find out what is wrong", []string{"why", "doctor", "alert", "top", "requests", "grep", "audit"}},
	{"Parts of apps", []string{"env", "preview", "service", "route", "certificate", "secret", "config", "cron", "autoscale", "network"}},
	{"Keep data", []string{"volume", "backup"}},
	{"Cluster", []string{"machine", "node", "swarm", "cluster", "net", "upgrade", "user", "token", "page", "migrate", "daemon", "dev", "demo"}},
	{"Containers of one node", []string{"run", "ps", "stop", "start", "rm", "inspect", "container"}},
	{"Images", []string{"images", "pull", "push", "build", "login", "logout", "image", "registry"}},
	{"Information", []string{"version", "info", "events", "system"}},
}

// setHelp gives the root a short help of its own; the verbs keep docker's.
func setHelp(root *cobra.Command) {
	byDefault := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd != root {
			byDefault(cmd, args)
			return
		}
		writeHelp(cmd.OutOrStdout(), root)
	})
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
	shown := map[string]bool{"help": true, "completion": true}
	section := func(title string, cmds []*cobra.Command) {
		if len(cmds) == 0 {
			return
		}
		fmt.Fprintf(w, "\n%s:\n", title)
		for _, c := range cmds {
			shown[c.Name()] = true
			fmt.Fprintln(w, helpColumn(fmt.Sprintf("  %-11s ", c.Name()), c.Short))
		}
	}
	for _, g := range groups {
		var cmds []*cobra.Command
		for _, name := range g.names {
			if c := child(root, name); c != nil && c.IsAvailableCommand() {
				cmds = append(cmds, c)
			}
		}
		section(g.title, cmds)
	}
	var rest []string
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() && !shown[c.Name()] {
			rest = append(rest, c.Name())
		}
	}
	slices.Sort(rest)
	fmt.Fprintf(w, "\nMore:\n%s\n", helpColumn("  ", strings.Join(rest, ", ")))
	fmt.Fprintf(w, "\nOptions:\n%s\n", helpFlags(root.LocalFlags()))
	fmt.Fprint(w, "\nRun 'skein COMMAND --help' for more on a command.\n")
}
