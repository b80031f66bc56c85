package deploy

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/stack"
	"skein/manager/api/project"
)

func planCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "plan [OPTIONS] [NAME]", Short: "Show what a deploy would do", Args: cobra.MaximumNArgs(1), ValidArgsFunction: completeStacks(c),
		Long: "Show what a deploy would do. Images are built, under the tag \"plan\".\n\nExit code: 1 if the files or the plan are refused, or a task fits no node, otherwise 0.",
	}
	f, r := fileFlags(cmd), newRun(c, cmd).withOutputFlags("Print only the plan's digest, for apply --plan").withCredentialsFlag()
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		source, err := f.openToDeploy(r, args)
		if err != nil {
			return err
		}
		p, err := f.project(r, source, stack.BuildForPlan)
		if err != nil {
			return err
		}
		plan, err := r.plan(f.Name, p)
		if err != nil {
			return err
		}
		if plan.Refusal() != nil {
			r.printPlan(r.log(), plan)
			if r.format == "table" { // With --quiet that would print a digest to apply.
				return refusalOf(r.cmd, plan)
			}
			return errors.Join(r.result(planResult{plan, r.unchecked}, plan.Digest), refusalOf(r.cmd, plan))
		}
		next := "skein apply"
		if r.rememberPlan(f.Name, plan.Digest) != nil {
			next += " --plan " + plan.Digest
		}
		if err := r.showPlan(plan); err != nil {
			return err
		}
		if err := r.refuseBlindPlan(plan); err != nil || len(plan.Changes) == 0 {
			return err
		}
		fmt.Fprintf(output.Wrapped(r.log()), "To apply exactly this plan, run %q with the same arguments.\n", next)
		return nil
	}
	return cmd
}

func applyCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "apply [OPTIONS] [NAME]", Short: "Deploy exactly what the last plan showed", Args: cobra.MaximumNArgs(1), ValidArgsFunction: completeStacks(c),
		Long: "Deploy as \"skein plan\" has shown. If the files or the cluster have changed since, nothing is done." + exitCodes,
	}
	f, r := fileFlags(cmd), newRun(c, cmd).withStartFlags()
	cmd.Flags().StringVar(&r.options.Plan, "plan", "", "Digest of the plan (default: the stack's last plan on this machine)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		source, err := f.openToDeploy(r, args)
		if err != nil {
			return err
		}
		if !cmd.Flags().Changed("plan") {
			r.options.Plan = r.lastPlan(f.Name)
		}
		if r.options.Plan == "" {
			return fmt.Errorf("there is no plan for stack %s: run \"skein plan\" first, or \"skein deploy\" for both steps", f.Name)
		}
		return r.startInTurn(f.Name, func() (project.Deploy, error) {
			p, err := f.project(r, source, stack.BuildPlanned)
			if err == nil {
				err = r.checkFitsIfStrict(f.Options, p)
			}
			if err == nil {
				err = r.refuseBlindProject(f.Name, p)
			}
			if err != nil {
				return project.Deploy{}, err
			}

			p.Options = r.startOptions()
			return r.apply(f.Name, p)
		})
	}
	return cmd
}

// showPlan prints a plan as the result of a command.
func (r *run) showPlan(plan project.Plan) error {
	r.printPlan(r.log(), plan)
	if err := r.result(planResult{plan, r.unchecked}, plan.Digest); err != nil || plan.Fits() {
		return err
	}
	return errors.New("not every task fits on a node")
}

// planFile holds the digest of a stack's last plan.
func (r *run) planFile(stack string) (string, error) {
	docker, err := r.Docker(r.cmd)
	if err != nil {
		return "", err
	}
	host := docker.DockerEndpoint().Host
	if record, err := daemon.LoadContext(docker, docker.CurrentContext()); err == nil {
		host = record.Host // The endpoint may move to another manager between plan and apply.
	}
	dir, err := os.UserCacheDir()
	return filepath.Join(dir, "skein", "plans", fmt.Sprintf("%x", sha256.Sum256([]byte(host+" "+stack)))), err
}

func (r *run) rememberPlan(stack, digest string) error {
	file, err := r.planFile(stack)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(digest), 0o600))
}

// lastPlan is empty if none can be read.
func (r *run) lastPlan(stack string) string {
	file, err := r.planFile(stack)
	if err != nil {
		return ""
	}
	digest, _ := os.ReadFile(file)
	return string(digest)
}
