package cli

import (
	"slices"
	"strings"
	"unicode"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/verbs"
	"skein/manager/api/printable"
)

// addGuards wraps verbs that are complete otherwise.
func addGuards(root *cobra.Command, d daemon.Client, docker *command.DockerCli) {
	finders := dockerFinders()
	for kind, find := range finders {
		guardPrefixes(d, child(child(root, kind), "rm"), kind, find)
	}
	guardPrefixes(d, child(root, "rm"), "container", finders["container"])
	guardPrefixes(d, child(root, "rmi"), "image", finders["image"])
	guardPrefixes(d, child(child(child(root, "swarm"), "join-token"), "rm"), "join token", tokenFinder(d, verbs.JoinTokensPath))
	guardPrefixes(d, child(child(child(root, "registry"), "token"), "rm"), "registry token", tokenFinder(d, verbs.RegistryTokensPath))
	checkContextFirst(descendant(root, "stack rm"), d)

	// Not image ls, which has colours, nor what passes on the output of a container.
	for _, group := range []string{"service", "stack", "node", "secret", "config", "network", "volume", "container", "system"} {
		for _, c := range child(root, group).Commands() {
			if slices.Contains([]string{"ls", "ps", "services", "inspect", "events"}, c.Name()) {
				escapeOutput(docker, c)
			}
		}
	}
	for _, name := range []string{"ps", "inspect", "events"} {
		escapeOutput(docker, child(root, name))
	}
}

// escapeOutput keeps the control characters in names, labels and arguments from a person's terminal: Docker's formatter prints them as
// they are. A script gets the bytes, and so does a user whose own format has colours.
func escapeOutput(docker *command.DockerCli, c *cobra.Command) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		pretty, _ := cmd.Flags().GetBool("pretty")
		format, _ := cmd.Flags().GetString("format")
		config := docker.ConfigFile()
		own := format + config.PsFormat + config.ServicesFormat + config.TasksFormat + config.NodesFormat
		coloured := strings.ContainsFunc(own, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
		if pretty || format == "pretty" || docker.Out().IsTerminal() && !coloured {
			err := command.WithOutputStream(rewritten(printable.Text))(docker)
			if err != nil {
				return err
			}
		}
		return run(cmd, args)
	}
}
