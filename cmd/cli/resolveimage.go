package cli

import (
	"context"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
)

// resolveImageOnUpdate has service update --image ask for the tag's digest, which version 29 of Docker's command forgets.
func resolveImageOnUpdate(c *cobra.Command, docker *command.DockerCli) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if bare, _ := cmd.Flags().GetBool("no-resolve-image"); !bare && cmd.Flags().Changed("image") {
			if err := command.WithAPIClient(resolvingClient{docker.Client()})(docker); err != nil {
				return err
			}
		}
		return run(cmd, args)
	}
}

type resolvingClient struct{ client.APIClient }

func (c resolvingClient) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (client.ServiceUpdateResult, error) {
	o.QueryRegistry = true
	return c.APIClient.ServiceUpdate(ctx, id, o)
}
