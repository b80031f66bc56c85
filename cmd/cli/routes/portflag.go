package routes

import (
	"context"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
)

// ChoosePorts has commands with the flag --route choose the port. Call it after they have got that flag, so that the spec arrives with its routes.
func ChoosePorts(docker *command.DockerCli, commands ...*cobra.Command) {
	for _, c := range commands {
		run := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("route") {
				if err := command.WithAPIClient(choosingClient{docker.Client(), cmd})(docker); err != nil {
					return err
				}
			}
			return run(cmd, args)
		}
	}
}

type choosingClient struct {
	client.APIClient
	cmd *cobra.Command
}

// ServiceCreate implements client.APIClient.
func (c choosingClient) ServiceCreate(ctx context.Context, o client.ServiceCreateOptions) (client.ServiceCreateResult, error) {
	PortChooser{c.APIClient, o.EncodedRegistryAuth, c.cmd.ErrOrStderr()}.Set(ctx, &o.Spec, swarm.ServiceSpec{})
	return c.APIClient.ServiceCreate(ctx, o)
}

// ServiceUpdate implements client.APIClient.
func (c choosingClient) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (client.ServiceUpdateResult, error) {
	if lacksPort(&o.Spec) {
		before, err := c.ServiceInspect(ctx, id, client.ServiceInspectOptions{})
		if err != nil {
			return client.ServiceUpdateResult{}, err
		}
		PortChooser{c.APIClient, o.EncodedRegistryAuth, c.cmd.ErrOrStderr()}.Set(ctx, &o.Spec, before.Service.Spec)
	}
	return c.APIClient.ServiceUpdate(ctx, id, o)
}
