// This file makes one risk of all the rules that have needed an answer of Git, and got none.

package stack

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

const (
	// gitRiskName is what --allow takes.
	gitRiskName = "git"
	// maxMissedAnswers is how many effects the risk spells out.
	maxMissedAnswers = 8
)

// missedAnswer is a rule that could give no verdict.
type missedAnswer struct {
	failure error
	effect  string // what the deploy does without the answer
}

// miss is for a rule whose other conditions hold, so that only Git's answer would decide.
func (g *checkouts) miss(failure error, effect string, args ...any) {
	g.missed = append(g.missed, missedAnswer{failure: failure, effect: fmt.Sprintf(effect, args...)})
}

func (g *checkouts) risk() (_ project.Risk, found bool) {
	if len(g.missed) == 0 {
		return project.Risk{}, false
	}

	var effects []string
	for _, missed := range g.missed {
		effects = append(effects, missed.effect)
	}
	slices.Sort(effects)
	effects = slices.Compact(effects)
	if more := len(effects) - maxMissedAnswers; more > 0 {
		effects = append(effects[:maxMissedAnswers], fmt.Sprintf("and %d more", more))
	}

	// Several checkouts usually fail for one reason.
	failure := g.missed[0].failure
	fix := "Fix that error of git"
	if errors.Is(failure, exec.ErrNotFound) {
		fix = "Install git"
	}
	cause := fmt.Sprintf("%v. Without its answer, %s", failure, strings.Join(effects, "; "))
	return project.Risk{Code: project.RiskGitFails, Name: gitRiskName, Cause: printable.Line(cause), Fix: fix}, true
}

// refuseWithoutGit comes after all rules that ask Git. It also stops a plan and a preview, unlike refuseBeforeBuilds: both build, and
// would leave an image in the cluster that nothing has searched for credentials.
func (d *Deployment) refuseWithoutGit(ctx context.Context, source *Source) error {
	risk, found := source.git.risk()
	if !found {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err // That has ended git.
	}

	d.stack.addRisk(risk) // The deploy's record says what was allowed.
	if d.RefuseRisks == nil {
		return nil
	}
	if err := d.RefuseRisks([]project.PlanNotice{risk.Refusal()}, true); err != nil {
		return refusedRisks{err}
	}

	if d.Preview != nil { // The gate passes every preview, so its plan does not say this.
		noteAllowed(hidingWriter{d, source}, risk)
	}
	return nil
}
