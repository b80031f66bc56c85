package deploy

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"skein/manager/api/project"
)

// sharedNotice is one sentence that holds for several objects.
type sharedNotice struct {
	project.PlanNotice
	subjects []string
}

// notice adds something for the user to read. A plan shows the gravest first, and each text once.
func (p *planner) notice(severity project.Severity, format string, args ...any) {
	p.plan.Notices = append(p.plan.Notices, project.PlanNotice{Severity: severity, Text: fmt.Sprintf(format, args...)})
}

// noticeAbout adds "SUBJECT: TEXT". Subjects with the same text share a line.
func (p *planner) noticeAbout(severity project.Severity, subject, text string) {
	notice := project.PlanNotice{Severity: severity, Text: text}
	i := slices.IndexFunc(p.shared, func(s sharedNotice) bool { return s.PlanNotice == notice })
	if i < 0 {
		p.shared = append(p.shared, sharedNotice{notice, []string{subject}})
	} else if !slices.Contains(p.shared[i].subjects, subject) {
		p.shared[i].subjects = append(p.shared[i].subjects, subject)
	}
}

func (p *planner) warn(warnings ...string) {
	for _, text := range warnings {
		p.notice(project.Warns, "%s", text)
	}
}

// aboutData marks the notices that a part of the plan adds as being about data.
func (p *planner) aboutData(part func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		notices, shared := len(p.plan.Notices), len(p.shared)
		err := part(ctx)
		for i := notices; i < len(p.plan.Notices); i++ {
			p.plan.Notices[i].AboutData = true
		}
		for i := shared; i < len(p.shared); i++ {
			p.shared[i].AboutData = true
		}
		return err
	}
}

// touches reports whether the plan creates or changes the subject of a notice: a service, its quoted alias, or a bound path of the project.
func (p *planner) touches(subject string) bool {
	for _, c := range p.plan.Changes {
		if c.Name == subject || strings.HasPrefix(c.Name, subject+"/") {
			return true
		}
		if p.target.countAlias(c.Name, subject) > p.before.countAlias(c.Name, subject) {
			return true
		}
	}
	for _, b := range p.Binds {
		if b.Path == subject {
			return !p.before.bindsPath(b.Source) && p.target.bindsPath(b.Source)
		}
	}
	return false
}

// countAlias returns on how many networks a service has an alias.
func (r revision) countAlias(service, quoted string) (count int) {
	spec := r.Services[service].Spec
	if spec == nil {
		return 0
	}
	isAlias := func(alias string) bool { return strings.EqualFold(strconv.Quote(alias), quoted) }
	for _, attachment := range spec.TaskTemplate.Networks {
		if slices.ContainsFunc(attachment.Aliases, isAlias) {
			count++
		}
	}
	return count
}

func (r revision) bindsPath(source string) bool {
	for _, svc := range r.Services {
		if slices.ContainsFunc(bindsOf(svc.Spec), sourceIs(source)) {
			return true
		}
	}
	return false
}

// rankNotices completes the plan's notices, and repeats them in Warnings for older clients and for the deploy's record.
func (p *planner) rankNotices() {
	for _, s := range p.shared {
		notice := s.PlanNotice
		notice.Text = strings.Join(s.subjects, ", ") + ": " + s.Text
		notice.Routine = s.Severity == project.Informs && !slices.ContainsFunc(s.subjects, p.touches)
		p.plan.Notices = append(p.plan.Notices, notice)
	}
	p.view(p.hideInNotices)
	p.plan.Notices = p.plan.RankedNotices()
	p.plan.Warnings = nil
	for _, n := range p.plan.Notices {
		p.plan.Warnings = append(p.plan.Warnings, n.Text)
	}
}
