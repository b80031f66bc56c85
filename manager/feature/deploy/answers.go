// This file holds a routed service's verdict back until its new version's answers were compared with the old version's.

package deploy

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/runtime/reason"
)

const (
	// answersPoll is how often counts are read. No change of the store announces them.
	answersPoll = 250 * time.Millisecond
	// maxDoubt is how long a service whose tasks are done waits for answers that settle a doubt. It outlasts the time for which a silent
	// node is waited for. While failures have another explanation the time does not run, up to maxDisturbed.
	maxDoubt     = 20 * time.Second
	maxDisturbed = 2 * time.Minute
)

// comparison is what is stored about the answers of a service. The next leader can ask the new version again, but not the old one.
type comparison struct {
	Old      []uint64                 `json:",omitempty"` // the revisions that served before the deploy
	Baseline answers.Count            `json:",omitzero"`  // of their clients' requests
	Tests    map[string]answers.Count `json:",omitempty"` // of their test requests, by route
	Closed   bool                     `json:",omitempty"` // the new version was let through
	Failure  *project.Cause           `json:",omitempty"`
}

// comparesAnswers reports whether the step's verdict depends on answers. A rollback's does not, nor that of Docker's own command.
func (p *pass) comparesAnswers(st *step) bool {
	spec := p.target.Services[st.Name].Spec
	if p.listener.Traffic == nil || p.Source != project.FromProject || spec == nil || !st.changes() {
		return false
	}
	if canary, _ := rollout.Parse(spec.Labels); canary != nil && rollout.HasMaxErrors(spec.Labels, canary) {
		return false // the canary applies the user's own limit
	}
	leadsToTasks := func(r route.Route) bool { return r.Redirect == "" }
	return rollout.ComparesAnswers(spec.Labels) && slices.ContainsFunc(route.OfSpec(spec), leadsToTasks)
}

// noteBaselines records how the old versions answer. It comes before the first write, which may restart their database or migrate it.
func (p *pass) noteBaselines() {
	for _, st := range p.Steps {
		if st.Answers == nil && p.comparesAnswers(st) {
			st.Answers = p.openComparison(st)
		}
	}
}

func (p *pass) openComparison(st *step) *comparison {
	if earlier := p.inheritedComparison(st); earlier != nil {
		return &comparison{Old: earlier.Old, Baseline: earlier.Baseline, Tests: earlier.Tests}
	}
	svc := p.service(st.Name)
	if svc == nil || !st.Written.IsZero() { // the service is new, or a leader of an older release has written it
		return &comparison{}
	}
	if !orchestrator.ReplacesTasks(svc.Spec, p.target.Services[st.Name].Spec) {
		return &comparison{Closed: true}
	}
	c := &comparison{}
	p.tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if answers.Serves(p.tx, t) && !slices.Contains(c.Old, t.Revision()) {
			c.Old = append(c.Old, t.Revision())
		}
		return true
	})
	w := p.listener.watch(svc.Id)
	c.Baseline = answers.Baseline(w.traffic, c.Old)
	if len(c.Old) > 0 && w.oldTests == nil { // a service without tasks is not woken
		w.oldTests = p.listener.queue(p.listener.PlanRound(p.tx, svc.Id))
	}
	return c
}

// inheritedComparison returns the comparison that the previous deploy has failed or left open, if its version still runs. Repeating
// that deploy must not make a bad version its own baseline.
func (p *pass) inheritedComparison(st *step) *comparison {
	if !st.Inherited {
		return nil
	}
	last := load(p.tx, project.ID(p.Stack, p.Revision-1))
	if last == nil {
		return nil
	}
	return last.unpassedComparison(st.Name)
}

// unpassedComparison returns the comparison of a service if the deploy has failed it or left it open. Healthy tasks then prove nothing.
func (r *record) unpassedComparison(name string) *comparison {
	st := r.step(name)
	if st == nil {
		return nil
	}
	if c := st.Answers; c != nil && !c.Closed && len(c.Old) > 0 {
		return c
	}
	return nil
}

// listen takes in the answers that have come since the last pass.
func (p *pass) listen() {
	for _, st := range p.Steps {
		c, svc := st.Answers, p.service(st.Name)
		if c == nil || c.Closed || c.Failure != nil || len(c.Old) == 0 || svc == nil {
			continue
		}
		if p.listener.Comparing != nil {
			p.listener.Comparing(svc.Id, c.Old)
		}
		w := p.listener.watch(svc.Id)
		if w.oldTests.ended() {
			c.Tests = w.oldTests.counts
		}
		if !st.Written.IsZero() {
			w.readTasks(p.tx, svc, p.now)
		}
		w.surroundings.Needs = p.dependenciesOf(st.Name)
		w.readAnswers(p.tx, svc, c, p.now)
		p.wakeAt(p.now.Add(answersPoll))
	}
}

// dependenciesOf returns a service and those that it depends on, directly or not. What the deploy has written is included, since the
// file may not declare all.
func (p *pass) dependenciesOf(name string) []string {
	names := []string{name}
	for i := 0; i < len(names); i++ {
		for other := range p.target.Services[names[i]].DependsOn {
			if !slices.Contains(names, other) {
				names = append(names, other)
			}
		}
	}
	for _, st := range p.Steps {
		if st.Action != "" && !st.Written.IsZero() {
			names = append(names, st.Name)
		}
	}
	return names
}

// judgeAnswers adds the comparison to a status that was read from tasks.
func (p *pass) judgeAnswers(st *step, svc *store.Service, status *updateStatus) {
	c := st.Answers
	if c == nil || c.Closed || p.State != project.Running || status.Returned != nil {
		return
	}
	switch {
	case c.Failure != nil || status.Failure != nil:
	case len(c.Old) > 0:
		p.compare(st, svc, status)
	case status.Done:
		p.closeComparison(st, result{})
	}
	if c.Failure != nil {
		status.Failure = clone(c.Failure)
	}
	status.Done = status.Done && c.Closed
}

func (p *pass) compare(st *step, svc *store.Service, status *updateStatus) {
	c, w := st.Answers, p.listener.watch(svc.Id)
	found := w.judge(c, p.now)
	if found.Finding == answers.Worse {
		c.Failure = &project.Cause{Service: svc.Name, Message: fmt.Sprintf("the new version of service %s returns errors or does not respond: %s", svc.Name, found)}
		if w.witness != nil {
			c.Failure.Task = w.witness.ID
			c.Failure.Node = p.tx.Node(w.witness.NodeID).GetHostname()
		}
		return
	}
	allLive := status.Done || !status.Patient && status.Ready >= status.Wanted-status.Excused && w.circumstances.Cold == 0
	if allLive && w.needsTests(c, found, status.Done) {
		p.listener.testNewVersion(p.tx, svc, c, status.Done, p.now)
	}
	if !status.Done {
		w.doneSince = time.Time{}
		return
	}
	open := found.Finding == answers.Suspect || w.needsTests(c, found, true) || w.awaitsCounts(c, found, p.now)
	if !open || status.Wanted == 0 || w.outOfPatience(found, p.now) {
		p.closeComparison(st, found)
	} else if found.Finding == answers.Suspect {
		status.Detail = "some requests failed, waiting for more responses"
		if awaited := w.circumstances.Awaited; awaited != "" {
			status.Detail = "requests fail while " + awaited + " is not ready"
		}
	}
}

// closeComparison lets the new version through, and says so if that does not rest on its answers.
func (p *pass) closeComparison(st *step, found result) {
	c := st.Answers
	c.Closed = true
	// The old version failed too just before it left. That may be a cause that both share, or one sick task.
	failsSinceDeploy := 2*found.New.Failed > found.New.Requests && 2*c.Baseline.Failed < c.Baseline.Requests
	switch {
	case found.Finding == answers.NoWorse && !failsSinceDeploy:
	case found.Finding == answers.Suspect, found.Finding == answers.NoWorse:
		p.log("Could not tell whether %s fails more requests than before: %s. Check it with: skein why %s", st.Name, found, st.Name)
	case st.Action == project.Create:
		// A new service has no earlier version, so nobody expects a comparison.
	case found.Old.Requests == 0 && len(c.Tests) == 0:
		p.log("Did not compare the error rate of %s: there are no responses of an earlier version", st.Name)
	default:
		p.log("Did not compare the error rate of %s: no request has reached the new version", st.Name)
	}
}

// pauseRegressed stops the updates that failed for their answers and are not rolled back. The orchestrator sees only healthy tasks, and
// would go on to replace all good ones.
func (p *pass) pauseRegressed() {
	if p.State == project.RollingBack {
		return
	}
	for _, st := range p.Steps {
		if st.Answers == nil || st.Answers.Failure == nil || st.FailureAction == string(swarm.UpdateFailureActionContinue) {
			continue
		}
		svc := p.service(st.Name)
		if svc == nil || svc.UpdateStatus.GetState() != string(swarm.UpdateStateUpdating) {
			continue
		}
		wrote := p.target.Services[st.Name].Spec
		if orchestrator.ReplacesTasks(withRestarts(svc.Spec, restartsOf(wrote)), wrote) {
			continue // the update is somebody else's
		}
		p.tx.Add(expectService(svc))
		p.tx.Add(&api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: &api.UpdateStatus{
			ServiceId: svc.Id, State: string(swarm.UpdateStatePaused), Started: svc.UpdateStatus.Started,
			Message: "update paused: " + st.Answers.Failure.Message, Reason: reason.Reason{Code: reason.DeployFailed}.Encode(),
		}}})
	}
}
