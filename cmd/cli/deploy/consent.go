package deploy

import (
	"errors"
	"fmt"
	"slices"

	"skein/cmd/cli/output"
	"skein/manager/api/project"
)

// needsAnswer reports whether a person at a terminal is asked before a rollback. Who chooses a revision consents to what that brings back.
func (b *rollback) needsAnswer(plan project.Plan) bool {
	return b.to == 0 && slices.ContainsFunc(plan.Notices, func(n project.PlanNotice) bool { return n.Asks })
}

// showBeforeStart shows the plan of a rollback. It asks on a terminal if the plan wants that.
func (b *rollback) showBeforeStart(plan project.Plan) error {
	yes, _ := b.cmd.Flags().GetBool("yes") // Every rollback command has the flag.
	if yes || !b.needsAnswer(plan) || !output.CanAsk(b.cmd) {
		b.printPlan(b.log(), plan)
		fmt.Fprintln(b.log())
		return nil
	}
	b.printPlan(b.cmd.ErrOrStderr(), plan)
	agreed, err := output.Confirm(b.cmd, "\nRoll back anyway?")
	if agreed || err != nil {
		return err
	}
	return errors.New("nothing was changed")
}
