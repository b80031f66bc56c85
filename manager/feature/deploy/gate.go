package deploy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/manager/store"
	"skein/runtime/shellquote"
)

// The gate refuses a plan that would abandon or endanger data, unless the request allows each thing at stake by its name. The files
// gate_*.go have the rules. Each compares the stack before and after, so a bad state that a deploy leaves as it is never stops one.

// isGated reports whether the plan deploys a stack's own files. Rollbacks, changes of variables, updates of one service and previews
// pass the gate.
func (p *planner) isGated() bool { return p.intent.BringsFiles() && !p.isPreview }

// addRisk notes what this deploy newly puts at stake.
func (p *planner) addRisk(risks ...project.Risk) {
	if p.isGated() {
		p.risks = append(p.risks, risks...)
	}
}

func (p *planner) namesAtStake() (names []string) {
	for _, risk := range p.risks {
		names = withName(names, risk.Name)
	}
	return names
}

// noticesForAuthor completes a plan with the gate's verdict, and with what it means for other stacks. These notices depend on who asks.
// So they are part of the response, and never of the deploy's record, which other users and webhooks get.
func (s *server) noticesForAuthor(ctx context.Context, p *planner) (notices []project.PlanNotice, _ error) {
	if p.intent.EditsRunningSpecs() {
		return nil, nil
	}

	uncounted, err := s.checkBackupSettings(ctx, p)
	if err != nil {
		return nil, err
	}
	for _, text := range uncounted {
		notices = append(notices, project.PlanNotice{Severity: project.Warns, Text: text, AboutData: true})
	}

	ofPaths, err := s.pathRisks(ctx, p)
	if err != nil {
		return nil, err
	}
	p.addRisk(ofPaths...)

	err = p.cluster.View(func(tx store.ReadTx) {
		if len(p.plan.Changes) > 0 {
			change := p.asSeenByNeighbours(tx)
			p.addRisk(p.unknownVolumeRisks(tx, change.user)...)
			p.addRisk(p.sharedDataRisks(tx, change)...)
			notices = append(notices, change.notices(tx)...)
		}
		// Production may run staging's last good images already. A promotion that passed would report a failed commit as live.
		p.addRisk(p.failedReleaseRisks(tx)...)
		// Even a plan without changes counts here, since later deploys repeat its env files.
		p.addRisk(envFileRisks(tx, p.stack, p.before, userOf(tx, p.author), p.review.NewEnvFiles)...)
		p.addRisk(p.review.Risks...)
		notices = append(p.judgeRisks(), notices...)
	})
	p.hideInNotices(notices)
	return notices, err
}

// judgeRisks returns a refusal for each risk, or a plain fact if it is allowed.
func (p *planner) judgeRisks() (notices []project.PlanNotice) {
	slices.SortFunc(p.risks, func(a, b project.Risk) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Cause, b.Cause)) })

	for _, risk := range slices.Compact(p.risks) {
		if slices.Contains(p.review.Allow, risk.Name) {
			notices = append(notices, project.PlanNotice{Severity: project.Informs, Text: "allowed: " + risk.Cause})
			continue
		}

		refusal := risk.Refusal()
		if !p.knowsGate {
			refusal.Text += fmt.Sprintf(". If this is meant, upgrade this client and pass --allow %s. In the API, that is the query %q",
				shellquote.Word(risk.Name), project.AllowQuery)
		}
		notices = append(notices, refusal)
	}
	return notices
}

// former returns the stack that a deploy follows. The data of a removed stack is still there, so its last revision counts.
func (p *planner) former(tx store.ReadTx) revision {
	if len(p.before.Services) > 0 {
		return p.before
	}
	return lastDeployed(tx, p.stack)
}
