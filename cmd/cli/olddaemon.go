package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// upgradeVerbs lead from a daemon that is too old to a current one, so they work with a daemon of any release.
var upgradeVerbs = []string{"upgrade", "swarm upgrade", "swarm backup"}

// commandSet has the commands of a tree at one moment.
type commandSet map[*cobra.Command]bool

func commandsOf(root *cobra.Command) commandSet {
	all := commandSet{}
	visit(root, func(c *cobra.Command) { all[c] = true })
	return all
}

// needsCurrentDaemon reports whether a verb is one of Skein's own, which rely on what the previous release can do.
func needsCurrentDaemon(cmd *cobra.Command, ofDocker commandSet) bool {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	switch {
	case path == "stack deploy", cmd.Flags().Changed("like"): // Only the names of these commands are Docker's.
		return true
	case slices.Contains(upgradeVerbs, path), cmd.Name() == cobra.ShellCompRequestCmd:
		return false
	}
	return !ofDocker[cmd]
}
