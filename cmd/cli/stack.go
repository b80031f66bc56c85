package cli

import (
	"github.com/spf13/cobra"

	"skein/cmd/cli/deploy"
)

// addDeploys adds the verbs of deploys, and has Docker's stack deploy and service update end in a verdict.
func addDeploys(a *app, root *cobra.Command) {
	c, stack := a.daemon(), child(root, "stack")
	for _, cmd := range deploy.Commands(c) {
		a.own[cmd] = true
		root.AddCommand(cmd)
	}
	stack.AddCommand(deploy.StackCommands(c)...)
	deploy.ReplaceStackDeploy(c, child(stack, "deploy"))
	deploy.ReplaceStackConfig(child(stack, "config"))
	deploy.ExtendServiceUpdate(c, a.docker, child(child(root, "service"), "update"))
}
