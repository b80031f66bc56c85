package verbs

import (
	"context"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/project"
)

// HideProjectFiles has "secret ls" list uploaded project files only with a filter. The API lists them all: deploys and "stack rm" need that.
func HideProjectFiles(cmd *cobra.Command, docker *command.DockerCli) {
	cmd.Long = cmd.Short + ".\n\nUploaded project files are secrets too. They are listed only if they match a filter, such as --filter label=" + project.LabelFile + "."

	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := command.WithAPIClient(secretLister{docker.Client()})(docker); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// secretLister leaves project files out of a list without filters.
type secretLister struct{ client.APIClient }

// SecretList implements client.APIClient.
func (c secretLister) SecretList(ctx context.Context, o client.SecretListOptions) (client.SecretListResult, error) {
	list, err := c.APIClient.SecretList(ctx, o)
	if len(o.Filters) == 0 {
		list.Items = slices.DeleteFunc(list.Items, func(s swarm.Secret) bool { return s.Spec.Labels[project.LabelFile] != "" })
	}
	return list, err
}
