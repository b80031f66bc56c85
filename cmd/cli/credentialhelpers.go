package cli

import (
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
)

// imageVerbs look up a login for the image that is their first argument. The verbs with --with-registry-auth are not among them:
// going on without a login would replace the one that a running service has.
var imageVerbs = []string{"container create", "container run", "create", "image pull", "image push", "pull", "push", "run"}

// skipMissingHelpers keeps public images usable with a configuration that Docker Desktop has left behind.
func skipMissingHelpers(root *cobra.Command, docker command.Cli) {
	for _, path := range imageVerbs {
		verb := descendant(root, path)
		run := verb.RunE
		verb.RunE = func(cmd *cobra.Command, args []string) error {
			namesImage := len(args) > 0 && !cmd.Flags().Changed("like")
			if namesImage {
				daemon.SkipMissingHelper(docker.ConfigFile(), args[0])
			}
			return run(cmd, args)
		}
	}
}
