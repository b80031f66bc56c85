package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/dependson"
)

// NetworkMoves names the callers whose running tasks lose their last network to a dependency.
// It needs a Cluster that still has the old specs and tasks.
func NetworkMoves(c *Change, to Reader) {
	isRunning := func(t *store.Task) bool { return t.State == api.TaskRunning && t.Desired <= api.TaskRunning }

	for _, name := range ledger.SortedKeys(c.Before.Services) {
		caller := c.Cluster.ServiceByName(name)
		if caller == nil || caller.Job() || !slices.ContainsFunc(c.Cluster.TasksByService(caller.Id), isRunning) {
			continue
		}
		for _, dependency := range c.calledBy(caller) {
			c.warnIfCutOff(to, name, dependency)
		}
	}
}

// calledBy returns what a service depends on, and for a routed one the backends that the deploy's verdict assumes.
func (c *Change) calledBy(caller *store.Service) []string {
	wanted := c.Target.Services[caller.Name]
	called := slices.Concat(dependson.Of(c.Cluster, c.Stack)[caller.Name], ledger.SortedKeys(wanted.DependsOn))
	if !route.IsRouted(caller.Spec) {
		return called
	}

	for _, backend := range FinishedChange(c.Stack, c.Steps).BackendsOf(c.Cluster, caller) {
		// A file that separates the two for good shows that the assumption is wrong.
		if len(sharedNetworks(wanted.Spec, c.Target.Services[backend].Spec)) > 0 {
			called = append(called, backend)
		}
	}
	return called
}

// FinishedChange is the deploy as package answers sees it once every step is done.
func FinishedChange(stack string, steps []*ledger.Step) answers.Change {
	change := answers.Change{Stack: stack, Services: map[string]answers.Phase{}}
	for _, st := range steps {
		if st.Stake().IsResponsible() {
			change.Services[st.Name] = answers.Done
		}
	}
	return change
}

func (c *Change) warnIfCutOff(to Reader, caller, dependency string) {
	oldCaller := c.Before.Services[caller].Spec
	newDependency := c.Target.Services[dependency].Spec
	if newDependency == nil || store.IsJob(newDependency) || len(sharedNetworks(oldCaller, newDependency)) > 0 {
		return
	}

	var left []string
	for _, id := range sharedNetworks(oldCaller, c.Before.Services[dependency].Spec) {
		left = append(left, c.Before.Networks[id].Name)
	}
	if len(left) == 0 {
		return
	}

	text := fmt.Sprintf("running tasks cannot reach %s once it leaves network %s", dependency, strings.Join(left, ", "))
	if c.Intent != project.IntentRollback { // A rollback has no file to edit.
		text += ". Move in two steps: add the new network to both services and deploy, then drop the old one and deploy again"
	}
	to.NoticeAbout(project.Warns, caller, text)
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
