package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/runtime/shellquote"
)

// This file has what a command does when the gate of the managers refuses its plan.

func (r *run) planOfManagers(stack string, p project.Project) (plan project.Plan, _ error) {
	err := r.read(http.MethodPost, r.shown(stackPath(stack, "plan?"+r.review.Query())), p, &plan)
	return plan, err
}

// apply starts the deploy of a project. Only a plan has the names at stake, so a refused command asks for one.
func (r *run) apply(stack string, p project.Project) (started project.Deploy, _ error) {
	send := func() error { return r.post(stackPath(stack, "apply?"+r.review.Query()), p, &started) }

	refusal := send()
	if !errdefs.IsInvalidArgument(refusal) {
		return started, refusal
	}

	plan, err := r.planOfManagers(stack, p)
	if err != nil || plan.Refusal() == nil || !canBeAllowed(plan) {
		return started, refusal
	}
	if err := r.passGate(plan); err != nil {
		return started, err
	}

	err = send()
	return started, err
}

// passGate asks a person to allow what a plan is refused for. Without one, it returns the refusal.
func (r *run) passGate(plan project.Plan) error {
	if !output.CanAsk(r.cmd) {
		return refusalOf(r.cmd, plan)
	}

	fmt.Fprintf(output.Wrapped(r.cmd.ErrOrStderr()), "\n%v\n", plan.Refusal())
	agreed, err := output.Confirm(r.cmd, "Is this meant?")
	if err != nil {
		return err
	}
	if !agreed {
		return errors.New("nothing was changed")
	}

	r.review.Allow = append(r.review.Allow, namesAtStake(plan)...)
	return nil
}

// refuseRisks returns a stack.Options.RefuseRisks, which also judges the known risks. A person who can be asked usually sees the plan first.
func (r *run) refuseRisks(allow []string, known ...project.Risk) func([]project.PlanNotice, bool) error {
	var ofKnown []project.PlanNotice
	for _, risk := range known {
		ofKnown = append(ofKnown, risk.Refusal())
	}

	return func(refusals []project.PlanNotice, askNow bool) error {
		var plan project.Plan
		for _, refusal := range slices.Concat(ofKnown, refusals) {
			if !slices.Contains(allow, refusal.Allow) && !slices.Contains(r.allowedEarly, refusal.Allow) {
				plan.Notices = append(plan.Notices, refusal)
			}
		}

		if len(plan.Notices) == 0 || output.CanAsk(r.cmd) && !askNow {
			return nil
		}
		if err := r.passGate(plan); err != nil {
			return err
		}
		r.allowedEarly = append(r.allowedEarly, namesAtStake(plan)...)
		return nil
	}
}

// refusalOf says why a plan is refused, and ends with the command that would pass.
func refusalOf(cmd *cobra.Command, plan project.Plan) error {
	if !canBeAllowed(plan) {
		return plan.Refusal()
	}

	command := cmd.Root().Name() + " " + shellquote.Words(withAllowFlags(os.Args[1:], namesAtStake(plan)))
	return fmt.Errorf("%w\nNothing was changed. If this is meant, run:\n  %s", plan.Refusal(), printable.Line(command))
}

// withAllowFlags adds the flags where they still count as such.
func withAllowFlags(args, names []string) []string {
	var flags []string
	for _, name := range names {
		flags = append(flags, "--allow", name)
	}

	end := slices.Index(args, "--")
	if end < 0 {
		end = len(args)
	}
	return slices.Concat(args[:end], flags, args[end:])
}

// canBeAllowed reports whether --allow lifts all refusals of a plan.
func canBeAllowed(plan project.Plan) bool {
	return !slices.ContainsFunc(plan.Notices, func(n project.PlanNotice) bool { return n.Refuses && n.Allow == "" })
}

func namesAtStake(plan project.Plan) (names []string) {
	for _, n := range plan.Notices {
		if n.Refuses && !slices.Contains(names, n.Allow) {
			names = append(names, n.Allow)
		}
	}
	return names
}

func withoutRefusals(plan project.Plan) project.Plan {
	plan.Notices = slices.DeleteFunc(plan.RankedNotices(), func(n project.PlanNotice) bool { return n.Refuses })
	plan.Warnings = nil // The notices have them all.
	return plan
}
