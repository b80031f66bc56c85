package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/daemon"
	"skein/manager/api/project"
)

const (
	rollbackShort = "Roll a stack back to an earlier revision"
	rollbackLong  = "Deploy an earlier revision of a stack again. Hooks and other jobs do not run."
)

// rollback has the flags that only a rollback takes.
type rollback struct {
	*run
	to       uint64
	planOnly bool
}

func rollbackFlags(r *run, cmd *cobra.Command) *rollback {
	b := &rollback{run: r}
	cmd.Flags().Uint64Var(&b.to, "to", 0, "Revision to return to (default: the last good one that differs from the current)")
	cmd.Flags().BoolVar(&b.planOnly, "plan", false, "Show what would be done, and do nothing")
	return b
}

func (b *rollback) do(stack string) error {
	if b.to == 0 && b.cmd.Flags().Changed("to") {
		return errors.New("invalid revision 0 in --to: the first one is 1")
	}
	request := project.Rollback{To: b.to, Options: b.startOptions()}
	makePlan := func() (plan project.Plan, _ error) {
		err := b.Ask(b.cmd, http.MethodPost, b.shown(stackPath(stack, "rollback")+"?plan=1"), request, &plan)
		return plan, err
	}
	if b.planOnly {
		plan, err := makePlan()
		if err != nil {
			return err
		}
		return b.showPlan(plan)
	}
	return b.startInTurn(stack, func() (started project.Deploy, _ error) {
		plan, err := makePlan()
		if err != nil {
			return started, err
		}

		request := request // This may run again, with another plan.
		if b.asksAbout(plan) {
			// Whoever is asked must see the plan, even with --quiet or with the output redirected.
			b.printPlan(b.cmd.ErrOrStderr(), plan)
			if err := b.confirmOtherData(); err != nil {
				return started, err
			}
			request.Plan = plan.Digest // After a deploy in between, this would be another rollback than the confirmed one.
		} else {
			b.announce(plan)
		}
		b.endPlan()

		err = b.post(stackPath(stack, "rollback"), request, &started)
		return started, err
	})
}

// RollbackCommand is stack rollback.
func RollbackCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "rollback [OPTIONS] STACK", Short: rollbackShort, Long: rollbackLong + exitCodes, Args: cobra.ExactArgs(1)}
	b := rollbackFlags(newRun(c, cmd).withStartFlags().withCredentialsFlag(), cmd)
	addRollbackYesFlag(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error { return b.do(args[0]) }
	return cmd
}

// deployRollbackCommand is deploy rollback. Where a stack has that name the words still deploy it, so the command has all flags of deploy.
func deployRollbackCommand(deploy *cobra.Command, f *files, r *run) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollback [OPTIONS] [STACK]", Short: rollbackShort, Args: cobra.MaximumNArgs(1), ValidArgsFunction: deploy.ValidArgsFunction, PreRunE: deploy.PreRunE,
		Long: rollbackLong + " By default the stack is the one that the Compose files name." + exitCodes,
	}
	forFiles := []string{"strict", "no-build", "prune", "with-registry-auth", "resolve-image", "profile", "reader", "preview", "sleep-after", "remove-after", "from-backup", "restore-secret", "allow"}
	deploy.Flags().VisitAll(func(flag *pflag.Flag) {
		shared := *flag // with the same value
		shared.Hidden = slices.Contains(forFiles, flag.Name)
		cmd.Flags().AddFlag(&shared)
	})
	b := rollbackFlags(r, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r.cmd = cmd
		if len(args) == 0 && !cmd.Flags().Changed("to") && !b.planOnly {
			services, err := r.servicesOf("rollback")
			if err != nil {
				return err
			}
			if len(services) > 0 {
				r.warn([]string{`warning: a stack is called "rollback", so this deploys it. To roll back, name the stack: skein deploy rollback STACK`})
				return deploy.RunE(cmd, []string{"rollback"})
			}
		}
		for _, flag := range forFiles {
			if cmd.Flags().Changed(flag) || deploy.Flags().Changed(flag) {
				return fmt.Errorf("--%s cannot be used with a rollback, which deploys a stored revision and no files", flag)
			}
		}
		if len(args) > 0 {
			return b.do(args[0])
		}
		_, err := f.open(cmd, nil)
		if err != nil {
			return fmt.Errorf("%w\nwithout Compose files, name the stack: skein deploy rollback STACK", err)
		}
		return b.do(f.Name)
	}
	return cmd
}
