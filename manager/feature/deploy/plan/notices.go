package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// This file collects what a plan tells its reader. A notice about a state, such as a setting without effect, is shown in the plan that
// brings that state about, and is routine while it lasts. An event of the deploy itself is shown each time.

// stateNotice is one sentence about a state, which may hold for several objects.
type stateNotice struct {
	project.PlanNotice
	subjects []string
}

// Notice implements Reader.
func (p *planner) Notice(severity project.Severity, format string, args ...any) {
	p.states = append(p.states, stateNotice{PlanNotice: project.PlanNotice{Severity: severity, Text: fmt.Sprintf(format, args...)}})
}

// Event implements Reader.
func (p *planner) Event(severity project.Severity, format string, args ...any) {
	p.plan.Notices = append(p.plan.Notices, project.PlanNotice{Severity: severity, Text: fmt.Sprintf(format, args...)})
}

// NoticeAbout implements Reader.
func (p *planner) NoticeAbout(severity project.Severity, subject, text string) {
	notice := project.PlanNotice{Severity: severity, Text: text}
	i := slices.IndexFunc(p.states, func(s stateNotice) bool { return s.PlanNotice == notice && len(s.subjects) > 0 })
	if i < 0 {
		p.states = append(p.states, stateNotice{notice, []string{subject}})
	} else if !slices.Contains(p.states[i].subjects, subject) {
		p.states[i].subjects = append(p.states[i].subjects, subject)
	}
}

// Refuse implements Reader.
func (p *planner) Refuse(text string) {
	p.plan.Notices = append(p.plan.Notices, project.PlanNotice{Severity: project.Warns, Text: text, Refuses: true})
}

func (p *planner) warn(warnings ...string) {
	for _, text := range warnings {
		p.Notice(project.Warns, "%s", text)
	}
}

// aboutData marks the notices that a part of the plan adds as being about data.
func (p *planner) aboutData(part func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		notices, states := len(p.plan.Notices), len(p.states)
		err := part(ctx)
		for i := notices; i < len(p.plan.Notices); i++ {
			p.plan.Notices[i].AboutData = true
		}
		for i := states; i < len(p.states); i++ {
			p.states[i].AboutData = true
		}
		return err
	}
}

func bindsPath(r ledger.Revision, source string) bool {
	for _, svc := range r.Services {
		if slices.ContainsFunc(ledger.BindsOf(svc.Spec), ledger.SourceIs(source)) {
			return true
		}
	}
	return false
}

// rankNotices completes the plan's notices, and repeats them in Warnings, which the API has too.
func (p *planner) rankNotices() {
	p.hideInNotices(p.plan.Notices)

	p.view(func(tx store.ReadTx) {
		said := p.saidByLastDeploy(tx)
		for _, state := range p.states {
			notice := state.PlanNotice
			if len(state.subjects) > 0 {
				notice.Text = strings.Join(state.subjects, ", ") + ": " + notice.Text
			}
			notice.Text = p.hidden.Message(notice.Text)

			notice.Routine = slices.Contains(said, notice.Text)
			p.plan.Notices = append(p.plan.Notices, notice)
		}
	})

	p.plan.Notices = p.plan.RankedNotices()
	p.plan.Warnings = nil
	for _, n := range p.plan.Notices {
		p.plan.Warnings = append(p.plan.Warnings, n.Text)
	}
}

// saidByLastDeploy returns the notices of the deploy whose files the stack runs. After a failure, a rollback by hand or a removal it
// returns none, because the next deploy may bring their states about again.
func (p *planner) saidByLastDeploy(tx store.ReadTx) []string {
	if len(p.before.Services) == 0 {
		return nil
	}
	return ledger.SaidBy(ledger.History(tx, p.Stack))
}
