package cli

import (
	"context"

	"github.com/docker/cli/cli/command"
	"github.com/docker/go-units"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api"
)

// extendSystemPrune has --all free the files of ended tasks too. That is part of the first step, because the later ones can fail on a full disk.
func extendSystemPrune(cmd *cobra.Command, docker *command.DockerCli) {
	cmd.Flags().Lookup("all").Usage += ", and the files of older ended tasks"

	prune := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if all, _ := cmd.Flags().GetBool("all"); all {
			if err := command.WithAPIClient(prunesEndedTasks{docker.Client()})(docker); err != nil {
				return err
			}
		}
		return prune(cmd, args)
	}
}

type prunesEndedTasks struct{ client.APIClient }

func (p prunesEndedTasks) ContainerPrune(ctx context.Context, options client.ContainerPruneOptions) (client.ContainerPruneResult, error) {
	result, err := p.APIClient.ContainerPrune(ctx, options)
	if err != nil {
		return result, err
	}

	options.Filters = options.Filters.Clone().Add(api.FilterEndedTasks, "true")
	ofTasks, err := p.APIClient.ContainerPrune(ctx, options)

	// Docker's command prints this list, and counts the space only if it has an entry.
	if freed := ofTasks.Report.SpaceReclaimed; freed > 0 {
		result.Report.ContainersDeleted = append(result.Report.ContainersDeleted, "files of ended tasks: "+units.HumanSize(float64(freed)))
		result.Report.SpaceReclaimed += freed
	}
	return result, err
}
