// This file has the site's answers judge a docker stack deploy. That command writes the services itself, and its client takes an update
// that completes for a success.

package drive

import (
	"skein/manager/api/project"
	"skein/manager/feature/answers"
	"skein/manager/feature/answers/progress"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/store/updatestate"
)

// watchSending notes how the site answers before the first write, and holds the updates that begin while the command is sending.
func (p *pass) watchSending() {
	p.openSite()
	if p.Site == nil {
		return
	}
	p.listener.Look(p.tx, p.Site, answers.Change{Stack: p.Stack}, p.now) // for the answers to the test requests

	for _, st := range p.Steps {
		svc := p.service(st.Name)
		isUpdated := svc != nil && st.Revision != 0 && svc.Revision > st.Revision
		if isUpdated && !lineage.Proven(p.tx, svc) && updatestate.Read(p.tx, svc.Id).Hold == updatestate.NoHold {
			p.tx.Add(updatestate.SetHold(svc.Id, updatestate.HoldCapacity))
		}
	}
}

// hasChangedTasks is false for a service of which the command has changed only routes or labels, as maintenance mode does.
func (p *pass) hasChangedTasks(st *ledger.Step, target ledger.Revision) bool {
	svc := p.service(st.Name)
	if st.Inherited || st.Action != project.Update || svc == nil {
		return st.Stake().IsResponsible()
	}
	return lineage.ReplacesTasks(atRevision(p.tx, svc, st.Revision).Spec, target.Services[st.Name].Spec)
}

// progressOfSent returns how far an update is that docker stack deploy has written. The step cannot tell, since it runs until its update
// completes. For all other steps the phase is Left.
func (p *pass) progressOfSent(st *ledger.Step) progress.Update {
	svc := p.service(st.Name)
	isSentUpdate := p.Source == project.FromDocker && st.Action == project.Update && st.State == project.Running
	if !isSentUpdate || svc == nil || svc.Job() || p.status[st.Name].Patient {
		return progress.Update{Phase: answers.Left}
	}
	return progress.Of(p.tx, svc, st.Written, p.now)
}

// keepSentUpdatesOpen keeps Docker's client waiting for the verdict.
func (p *pass) keepSentUpdatesOpen() {
	if p.Source != project.FromDocker || p.Site == nil || p.Site.Fault != nil {
		return
	}

	updates := map[string]progress.Update{}
	for _, st := range p.Steps {
		if update := p.progressOfSent(st); update.Phase != answers.Left {
			updates[p.service(st.Name).Id] = update
		}
	}
	progress.KeepOpen(p.heard, updates)
}
