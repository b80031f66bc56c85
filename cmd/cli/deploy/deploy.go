// Package deploy has the commands that plan, start, watch and undo deploys. Package stack reads the files and the managers do the work, so a
// command may end at any time without harm to its deploy.
package deploy

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/stack"
	"skein/manager/api/project"
)

const exitCodes = "\n\nExit code: 0 succeeded, 1 failed, 2 rolled back. Ctrl-C only detaches: the deploy continues."

// Commands returns deploy, plan, apply, preview and env.
func Commands(c daemon.Client) []*cobra.Command {
	return []*cobra.Command{deployCommand(c), planCommand(c), applyCommand(c), previewCommand(c), envCommand(c)}
}

func deployCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "deploy [OPTIONS] [NAME]", Short: "Deploy a Compose file, and wait for the result", Args: cobra.MaximumNArgs(1), ValidArgsFunction: completeStacks(c),
		Long:    "Build and deploy a Compose file as the stack NAME. The default name is the one that docker compose would use." + exitCodes,
		Example: "  skein deploy\n  skein deploy -f compose.yaml -f prod.yaml --strict shop",
	}
	f, r := fileFlags(cmd), newRun(c, cmd).withStartFlags().withCredentialsFlag()
	yes := cmd.Flags().BoolP("yes", "y", false, "Do not prompt, except for what needs --allow: remove services that are not in the files, deploy even if tasks do not fit, and do not offer certificates")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		source, err := f.openToDeploy(r, args)
		if err != nil {
			return err
		}
		return r.startInTurn(f.Name, func() (project.Deploy, error) {
			p, err := f.planned(r, source, *yes)
			if err != nil {
				return project.Deploy{}, err
			}
			return r.apply(f.Name, p)
		})
	}
	cmd.AddCommand(daemon.ListCommand(c, "List the deploys of all stacks", deploysPath, deployTable), inspectCommand(c), attachCommand(c), cancelCommand(c))
	cmd.AddCommand(deployRollbackCommand(cmd, f, r))
	// Docker's help shows a command with verbs only with them.
	cmd.SetHelpTemplate("{{if .HasSubCommands}}Usage:  skein deploy [OPTIONS] [NAME]\n{{end}}{{.UsageString}}")
	return cmd
}

// planned returns the request for a deploy, after it has shown the plan.
func (f *files) planned(r *run, source *stack.Source, yes bool) (p project.Project, err error) {
	if p, err = f.project(r, source, stack.BuildAll); err != nil {
		return p, err
	}
	plan, err := r.plan(f.Name, p)
	if err != nil {
		return p, err
	}
	if !canBeAllowed(plan) {
		return p, plan.Refusal()
	}
	if err := r.refuseBlindPlan(plan); err != nil {
		return p, err
	}

	canAsk := output.CanAsk(r.cmd)
	if canAsk && !yes {
		r.noteHosts()
	}
	options := r.startOptions()
	isRefused := plan.Refusal() != nil
	asks := canAsk && (isRefused || !yes && isRisky(plan))
	if asks {
		// Whoever is asked must see the plan, even with --quiet or with the output redirected.
		r.printPlan(r.cmd.ErrOrStderr(), plan)
	} else if isRefused {
		r.printPlan(r.log(), plan)
	} else {
		r.announce(plan)
	}
	if err := r.checkFits(f.Strict, plan); err != nil {
		return p, err
	}

	if isRefused {
		err = r.passGate(plan)
	} else if asks {
		err = confirm(r.cmd, removesServices(plan))
	}
	if err != nil {
		return p, err
	}
	if asks {
		// The user has agreed to this very plan. With its digest, the managers refuse the deploy if the cluster has changed since.
		options.Plan = plan.Digest
	}
	r.endPlan()
	p.Options = options
	return p, nil
}

// isRisky reports whether a person at a terminal is asked before a plan is deployed.
func isRisky(plan project.Plan) bool {
	unfit, _ := misfits(plan)
	return removesServices(plan) || len(unfit) > 0
}

func removesServices(plan project.Plan) bool {
	return slices.ContainsFunc(plan.Changes, func(c project.Change) bool { return c.Kind == "service" && c.Action == project.Remove })
}

func confirm(cmd *cobra.Command, removes bool) error {
	question, declined := "\nDeploy anyway?", "nothing was changed"
	if removes {
		question = "\nThis removes services. Continue?"
		declined += "; --prune=false keeps services that are not in the files"
	}
	yes, err := output.Confirm(cmd, question)
	if yes || err != nil {
		return err
	}
	return errors.New(declined)
}
