// This file holds a deploy's verdict back until package answers has judged its site.

package drive

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/runtime/reason"
)

// openSite records how the site answers before the first write.
func (p *pass) openSite() {
	isSending := !p.Sending.IsZero()
	if p.Site != nil || p.HasWritten() || !p.JudgesSite() && !isSending {
		return
	}
	p.Site = p.inheritedSite()
	if p.Site == nil {
		p.Site = p.listener.Open(p.tx, p.Stack, p.now)
		p.leaveOutUndoneDeploy()
	}
}

// leaveOutUndoneDeploy keeps the errors of a deploy that was just rolled back, by itself or on request, out of the site's usual ones.
func (p *pass) leaveOutUndoneDeploy() {
	last := ledger.Load(p.tx, project.ID(p.Stack, p.Revision-1))
	if p.Site == nil || last == nil {
		return
	}

	var undone *ledger.Record
	switch {
	case last.State == project.RolledBack:
		undone = last
	case last.State == project.Succeeded && last.Source == project.FromRollback:
		undone = ledger.Load(p.tx, project.ID(p.Stack, p.Revision-2))
	}
	if undone != nil && undone.Site != nil {
		p.listener.LeaveOutFailedChange(p.tx, p.Site, undone.Site, last.Ended)
	}
}

// inheritedSite returns the site as the previous deploy found it, if that one has left a version running that may have made it worse.
// Repeating that deploy must not make a bad version its own baseline.
func (p *pass) inheritedSite() *answers.Record {
	last := ledger.Load(p.tx, project.ID(p.Stack, p.Revision-1))
	if last == nil {
		return nil
	}
	site := last.Site
	if !slices.ContainsFunc(p.Steps, func(st *ledger.Step) bool { return st.Inherited && site.Unproven(st.Name) }) {
		return nil
	}
	return &answers.Record{Services: site.Services, Routes: site.Routes, Suspicions: site.Suspicions}
}

// change tells how far the deploy is, going by tasks alone.
func (p *pass) change() answers.Change {
	change := answers.Change{Stack: p.Stack, Services: map[string]answers.Phase{}, RollsBackFor: p.wouldRollBack, OnlyRetags: p.onlyRetags}
	change.Beside = answers.Rollouts.Get(p.tx, p.Stack).Value
	if p.Source == project.FromDocker {
		change.Command = answers.DockerStackDeploy
	}

	for _, st := range p.Steps {
		if want := p.target.Services[st.Name].Spec; want != nil && !rollout.ComparesAnswers(want.Labels) {
			change.Exempt = append(change.Exempt, st.Name)
		}
		if st.Stake().IsResponsible() && (st.State != project.Waiting || p.isNext(st)) {
			change.Services[st.Name] = p.phaseOf(st)
		}
	}
	return change
}

// wouldRollBack reports whether the deploy would be rolled back for a fault of a service.
func (p *pass) wouldRollBack(service string) bool {
	if stepDeclinesRollback(p.Step(service)) || p.mayConvert(service) {
		return false
	}
	return p.noRollback(p.fallback(), &project.Cause{Service: service}) == ""
}

// isNext reports whether a waiting step will begin before the site is judged.
func (p *pass) isNext(st *ledger.Step) bool {
	mayWaitForEver := p.hasStep(project.Failed) && !p.hasStep(project.Running)
	return st.Phase <= ledger.PhaseMain && !mayWaitForEver
}

func (p *pass) phaseOf(st *ledger.Step) answers.Phase {
	switch status := p.status[st.Name]; {
	case st.State == project.Waiting:
		return answers.Planned
	case st.State == project.Failed:
		return answers.Left
	case st.State == project.Succeeded:
		return answers.Done
	case st.WasFailing(): // The site does not wait for it.
		return answers.Ready
	case p.progressOfSent(st).Phase == answers.Done:
		return answers.Done
	case status.Patient, status.Ready == 0:
		return answers.Starting
	case status.Ready < status.Wanted-status.Excused:
		return answers.Rolling
	}
	return answers.Ready
}

// judgeSite adds the site's answers to the states that the steps have from their tasks.
func (p *pass) judgeSite() *failure {
	if p.Site == nil {
		return nil
	}
	p.heard = p.listener.Look(p.tx, p.Site, p.change(), p.now)
	p.wakeAt(p.now.Add(answers.Poll))
	for _, st := range p.Steps {
		// An answer that is merely on its way is not worth showing for a service that stays as it is.
		detail, waits := p.heard.Waits[st.Name]
		hasBegun := st.State == project.Running || st.State == project.Succeeded
		if waits && hasBegun && (st.Stake().IsResponsible() || detail != "") {
			st.State = project.Running
			st.Detail = cmp.Or(detail, st.Detail)
		}
	}
	fault := p.Site.Fault
	if fault == nil {
		return nil
	}
	f := &failure{cause: ledger.Clone(&fault.Cause), whyNoRollback: fault.Excuse}
	// What the deploy has brought is no worse than what it found, so no later failure takes it back.
	f.stands = fault.IsInnocent() && !p.hasStep(project.Failed)
	for _, name := range fault.Services {
		st := p.Step(name)
		st.State = project.Failed
		if stepDeclinesRollback(st) {
			f.whyNoRollback = cmp.Or(f.whyNoRollback, st.Name+" has failure_action: "+st.FailureAction)
		}
	}
	return f
}

// awaitsAnswers reports whether the site has yet to be judged as it is now.
func (p *pass) awaitsAnswers() bool { return len(p.heard.Waits) > 0 }

// holdOldTasks tells the orchestrator and the proxies what the judge of the site needs.
func (p *pass) holdOldTasks() {
	held := answers.OutsideRollout(p.tx, p.Stack, p.target.ServiceIDs())
	switch p.State {
	case project.Running:
		p.keepSentUpdatesOpen()
		p.heard.Hold(p.tx, held)
	case project.RollingBack:
		answers.HoldForRollback(p.tx, held)
	}
}

// pauseRegressed stops the updates that failed for their answers and are not rolled back. The orchestrator sees only healthy tasks, and
// would go on to replace all good ones.
func (p *pass) pauseRegressed() {
	if p.State == project.RollingBack || p.Site == nil {
		return
	}
	fault := p.Site.Fault
	if fault == nil {
		return
	}

	// Docker's client sees only the services, so for it a version that is neither convicted nor cleared must not complete.
	mustShowInStatus := fault.Uncompared && p.Source == project.FromDocker
	if fault.Excuse != "" && !mustShowInStatus {
		return
	}

	for _, st := range p.Steps {
		if !slices.Contains(fault.Services, st.Name) || st.FailureAction == string(swarm.UpdateFailureActionContinue) {
			continue
		}
		svc := p.service(st.Name)
		if svc == nil || svc.UpdateStatus.GetState() != string(swarm.UpdateStateUpdating) {
			continue
		}
		wrote := p.target.Services[st.Name].Spec
		if wrote == nil || !ledger.RunsTasksOf(svc.Spec, wrote) {
			continue // the update is somebody else's
		}
		p.tx.Add(ledger.ExpectService(svc))
		p.tx.Add(&api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: &api.UpdateStatus{
			ServiceId: svc.Id, State: string(swarm.UpdateStatePaused), Started: svc.UpdateStatus.Started,
			Message: "update paused: " + fault.Cause.Message, Reason: reason.Reason{Code: reason.DeployFailed}.Encode(),
		}}})
	}
}
