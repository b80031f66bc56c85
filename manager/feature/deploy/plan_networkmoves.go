package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/store"
	"skein/manager/store/dependson"
)

// warnOfNetworkMoves names the callers whose running tasks lose their last network to a dependency.
// It runs before planTasks, while the copy still has the old specs and tasks.
func (p *planner) warnOfNetworkMoves(context.Context) error {
	isRunning := func(t *store.Task) bool { return t.State == api.TaskRunning && t.Desired <= api.TaskRunning }

	p.view(func(tx store.ReadTx) {
		for _, name := range keys(p.before.Services) {
			caller := tx.ServiceByName(name)
			if caller == nil || caller.Job() || !slices.ContainsFunc(tx.TasksByService(caller.Id), isRunning) {
				continue
			}
			for _, dependency := range p.calledBy(tx, caller) {
				p.warnIfCutOff(name, dependency)
			}
		}
	})
	return nil
}

// calledBy returns what a service depends on, and for a routed one the backends that the deploy's verdict assumes.
func (p *planner) calledBy(tx store.ReadTx, caller *store.Service) []string {
	wanted := p.target.Services[caller.Name]
	called := slices.Concat(dependson.Of(tx, p.stack)[caller.Name], keys(wanted.DependsOn))
	if !route.IsRouted(caller.Spec) {
		return called
	}

	for _, backend := range p.finishedChange().BackendsOf(tx, caller) {
		// A file that separates the two for good shows that the assumption is wrong.
		if len(sharedNetworks(wanted.Spec, p.target.Services[backend].Spec)) > 0 {
			called = append(called, backend)
		}
	}
	return called
}

// finishedChange is the deploy as package answers sees it once every step is done.
func (p *planner) finishedChange() answers.Change {
	change := answers.Change{Stack: p.stack, Services: map[string]answers.Phase{}}
	for _, st := range p.rec.Steps {
		if st.stake().isResponsible() {
			change.Services[st.Name] = answers.Done
		}
	}
	return change
}

func (p *planner) warnIfCutOff(caller, dependency string) {
	oldCaller := p.before.Services[caller].Spec
	newDependency := p.target.Services[dependency].Spec
	if newDependency == nil || store.IsJob(newDependency) || len(sharedNetworks(oldCaller, newDependency)) > 0 {
		return
	}

	var left []string
	for _, id := range sharedNetworks(oldCaller, p.before.Services[dependency].Spec) {
		left = append(left, p.before.Networks[id].Name)
	}
	if len(left) == 0 {
		return
	}

	text := fmt.Sprintf("running tasks cannot reach %s once it leaves network %s", dependency, strings.Join(left, ", "))
	if p.intent != project.IntentRollback { // A rollback has no file to edit.
		text += ". Move in two steps: add the new network to both services and deploy, then drop the old one and deploy again"
	}
	p.noticeAbout(project.Warns, caller, text)
}

// sharedNetworks returns the ids of the networks that two stored specs have in common. Either may be nil.
func sharedNetworks(a, b *swarm.ServiceSpec) (ids []string) {
	if a == nil || b == nil {
		return nil
	}
	for _, attachment := range a.TaskTemplate.Networks {
		isSame := func(other swarm.NetworkAttachmentConfig) bool { return other.Target == attachment.Target }
		if slices.ContainsFunc(b.TaskTemplate.Networks, isSame) {
			ids = append(ids, attachment.Target)
		}
	}
	return ids
}
