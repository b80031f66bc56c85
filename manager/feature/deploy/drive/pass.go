package drive

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/adjusted"
)

const (
	// MaxStall is how long a deploy without a timeout may make no progress, beyond the delays and periods in its specs.
	MaxStall = 10 * time.Minute
	// startPoll is for the condition service_started, which no change of the store announces.
	startPoll = 250 * time.Millisecond
)

// pass is one look at a deploy. It changes the record, and collects what is to be committed with it.
type pass struct {
	*ledger.Record
	tx     *ledger.Collector
	now    time.Time
	target ledger.Revision
	status map[string]servicestatus.Status // of the services that were written before this pass
	startNews

	decodedFallback *ledger.Revision // see fallback

	listener *listener
	heard    answers.Outcome

	unproven []*ledger.Step // those that this pass has given ledger.StakeUnproven
	starting []string       // tasks whose start a step waits for
	wake     time.Time      // when the next pass is due, even if the store does not change
	changed  bool           // the record has to be saved
	newCause bool           // this pass has found the deploy's failure, so the task's log is still to be read
}

// decide makes one pass over a deploy, and returns nil if the deploy is over. It commits nothing itself.
//
// target caches the deploy's revision from pass to pass. refusals are the errors with which the store has rejected the writes of the
// passes just before this one: see run.
func decide(tx store.ReadTx, id string, target *store.Document[ledger.Revision], heard *listener, news startNews, refusals []error) *pass {
	rec := ledger.Load(tx, id)
	if rec == nil || rec.State.Done() {
		return nil
	}
	if tx.Document(ledger.Revisions.ID(id)).GetMeta().GetVersion() != target.Version {
		*target = ledger.Revisions.Get(tx, id)
	}
	p := &pass{Record: rec, tx: &ledger.Collector{ReadTx: tx}, now: time.Now().UTC(), target: target.Value, status: map[string]servicestatus.Status{}, startNews: news}
	p.listener = heard
	recordBefore := ledger.Encode(rec)
	hadCause := rec.Cause != nil
	switch {
	case p.State == project.RollingBack:
		p.watchRollback()
	case p.Sending.After(p.now) && p.Cancelled == "":
		// "docker stack deploy" may send more requests, and half a stack must not be judged.
		p.watchSending()
		p.wakeAt(p.Sending)
	case !p.Sending.IsZero() && refusals == nil:
		p.closeSending()
	default:
		p.noteStops()
		p.openSite()
		p.run(refusals)
		p.pauseRegressed()
		p.holdOldTasks()
	}
	p.changed = !bytes.Equal(ledger.Encode(rec), recordBefore) || len(p.tx.Changes) > 0
	p.newCause = !hadCause && rec.Cause != nil
	return p
}

func (p *pass) wakeAt(t time.Time) {
	if !t.IsZero() && (p.wake.IsZero() || t.Before(p.wake)) {
		p.wake = t
	}
}

// failure is why a deploy cannot succeed.
type failure struct {
	cause *project.Cause
	// whyNoRollback tells the user why the stack is left as it is. It is empty if the failure calls for a rollback.
	whyNoRollback string
	// asBefore names the service that has failed, if it was failing before the deploy.
	asBefore string
	// stands says that the site is down through no fault of the deploy: see record.Stands.
	stands bool
}

func (f *failure) rollsBack() bool { return f != nil && f.whyNoRollback == "" }

func (f *failure) outweighs(other *failure) bool {
	if other.asBefore != "" {
		return f.asBefore == ""
	}
	return f.rollsBack() && !other.rollsBack()
}

func Causef(format string, args ...any) *project.Cause {
	return &project.Cause{Message: fmt.Sprintf(format, args...)}
}

// run takes a running deploy one step further: it starts the steps that are due, begins the rollback, or ends the deploy.
//
// The first of refusals becomes the deploy's failure, unless there is a better cause. A further one means that the store has rejected
// the rollback too. The deploy then ends as failed, because every later pass would be rejected in the same way.
func (p *pass) run(refusals []error) {
	f := p.judge()
	if ofSite := p.judgeSite(); ofSite != nil && (f == nil || ofSite.outweighs(f)) {
		f = ofSite
	}
	switch {
	case p.Cancelled != "":
		f = &failure{cause: Causef("cancelled by %s", p.Cancelled)}
	case f.rollsBack() && p.awaitsDatabaseStart() && p.overdue() == nil:
		return // A later pass finds the failure again.
	case f.rollsBack():
		// No further step starts, because it would only have to be undone.
	case refusals != nil:
		f = &failure{cause: Causef("%v", refusals[0])}
		refusals = refusals[1:]
	default:
		p.startSteps()
		// A failure that rolls nothing back lets the other services finish. A later pass finds it again.
		if f == nil || p.hasStep(project.Running) || p.awaitsAnswers() {
			f = p.overdue()
		}
	}
	switch {
	case f != nil && len(refusals) > 0:
		p.fail(failure{cause: f.cause, whyNoRollback: refusals[0].Error()})
	case f != nil:
		p.fail(*f)
	case !p.hasStep(project.Running) && !p.hasStep(project.Waiting) && !p.awaitsAnswers():
		p.finish()
	}
}

// fallback returns the revision to which the deploy would be rolled back. It has all services, and a pass may ask for each of them, so it
// is decoded once. Callers must not change it.
func (p *pass) fallback() ledger.Revision {
	if p.decodedFallback == nil {
		p.decodedFallback = new(ledger.Fallbacks.Get(p.tx, p.Stack).Value)
	}
	return *p.decodedFallback
}

func (p *pass) hasStep(state project.State) bool {
	return slices.ContainsFunc(p.Steps, func(st *ledger.Step) bool { return st.State == state })
}

// service returns a service of the stack, nil if there is none.
func (p *pass) service(name string) *store.Service {
	if svc := ledger.RealService(p.tx, name); svc != nil && svc.Spec.Labels[api.StackLabel] == p.Stack {
		return svc
	}
	return nil
}

// judge brings the states of the steps up to date. It returns the first failure that calls for a rollback, or else the first that is new,
// or else the first of any kind.
func (p *pass) judge() (worst *failure) {
	for _, st := range p.Steps {
		f := p.judgeStep(st)
		if f == nil {
			continue
		}
		st.State = project.Failed
		if worst == nil || f.outweighs(worst) {
			worst = f
		}
	}
	return worst
}

// failureByOthers is the failure of a step whose service somebody else has changed. A rollback would overwrite their work.
func failureByOthers(format, service string) *failure {
	return &failure{cause: Causef(format, service), whyNoRollback: "somebody else has changed the stack"}
}

// judgeStep updates the state of one step, and returns its failure if it has one.
func (p *pass) judgeStep(st *ledger.Step) *failure {
	if st.Written.IsZero() {
		return p.judgeWaitingStep(st)
	}
	if p.leavesJobAlone(st) {
		st.State = project.Succeeded
		return nil
	}

	svc := p.service(st.Name)
	want := p.target.Services[st.Name].Spec
	meantToBeGone := want == nil && (st.Action == project.Remove || st.Inherited)
	if meantToBeGone {
		st.State = project.Succeeded
		return nil
	}
	if svc == nil || want == nil {
		return failureByOthers("service %s was removed during the deploy", st.Name)
	}

	facts := factsOf(st)
	facts.stake = p.stakeIn(st, svc, want)
	if facts.stake == ledger.StakeUnproven {
		p.unproven = append(p.unproven, st)
	}

	since := st.Written
	if facts.stake != ledger.StakeOwn {
		// An unchanged service may have crashed for lack of what the deploy brings, so only crashes since the last progress count.
		since = p.Progress
	}

	needsProof := judgeFacts(facts).needsProof && !p.givesUpOn(svc)
	facts.status = p.observe(st, svc, since, needsProof)
	failedInit := p.judgeInit(svc, &facts.status)
	p.status[st.Name] = facts.status
	facts.fate = FateOf(p.tx, st, svc, want, facts.status)

	verdict := judgeFacts(facts)
	if failedInit != nil && verdict.failure.cause == facts.status.Failure {
		p.explainFailedInit(verdict.failure, *failedInit, svc)
	}
	st.State = verdict.state
	return verdict.failure
}

// factsOf returns those that are in the record.
func factsOf(st *ledger.Step) stepFacts {
	return stepFacts{service: st.Name, stake: st.Stake(), wasFailing: st.WasFailing(), failureAction: swarm.FailureAction(st.FailureAction)}
}

// judgeWaitingStep fails a step that has not begun if its service is no longer the one that the plan was made for.
func (p *pass) judgeWaitingStep(st *ledger.Step) *failure {
	// This also finds a service of that name that somebody has created outside the stack.
	svc := ledger.RealService(p.tx, st.Name)
	var have *swarm.ServiceSpec
	if svc != nil {
		have = svc.Spec
	}
	if st.Footing == nil && st.Stake().IsResponsible() {
		st.Footing = FootingOf(p.tx, svc)
	}
	st.State = project.Waiting
	if st.Action != "" && !p.StillAsPlanned(st, have) {
		return failureByOthers("service %s has changed since the plan was made", st.Name)
	}
	return nil
}

func stepDeclinesRollback(st *ledger.Step) bool {
	return declinesRollback(swarm.FailureAction(st.FailureAction))
}

// observe reads the status of a step's service, and copies its progress into the step. Crashes before since do not count.
func (p *pass) observe(st *ledger.Step, svc *store.Service, since time.Time, needsProof bool) servicestatus.Status {
	status := servicestatus.Read(p.tx, svc, since, p.now)
	if status.LockedOut > 0 && p.goesOnWithoutLockedOut(st, svc, status) {
		status.ExcuseLockedOut()
	}
	if p.excusesShortage(st, svc, status) {
		status.Excuse(needsProof)
	}
	p.explainHold(svc, &status)
	p.warnOfClosedPorts(st, svc)
	p.status[st.Name] = status
	p.wakeAt(status.Wake)

	// Only a new record of ready tasks is progress. Otherwise a task that keeps crashing and restarting would put the deadline off for ever.
	moreReadyThanEver := status.Ready > st.Most
	unlimitedWaitEnded := st.Patient && !status.Patient
	if moreReadyThanEver || unlimitedWaitEnded {
		st.Most = max(st.Most, status.Ready)
		p.Progress = p.now
	}
	st.Ready = status.Ready
	st.Wanted = status.Wanted
	st.Detail = cmp.Or(p.portWait(status), status.Detail)
	st.Patient = status.Patient
	return status
}

// startSteps writes the services that have nothing left to wait for.
func (p *pass) startSteps() {
	for _, st := range p.Steps {
		if st.State != project.Waiting {
			continue
		}
		st.Detail = p.awaited(st)
		if st.Detail != "" {
			p.writePlaceholder(st)
			continue
		}
		st.State = project.Running
		st.Written = p.now
		p.Progress = p.now
		p.wakeAt(p.now)
		p.wakeService(st)
		ledger.NoteStopFirst(p.tx, p.target.Services[st.Name])
		if p.Options.Force {
			ledger.ForceMembers(p.tx, p.target.Services[st.Name])
		}
		if svc := p.target.Services[st.Name]; st.Action != "" {
			p.Write(p.tx, st, svc)
			p.LogStep(st, svc.ID)
		}
	}
}

// awaited tells the user what a step waits for. It is empty if the step can start.
func (p *pass) awaited(st *ledger.Step) string {
	for _, other := range p.Steps {
		if !p.mayStartAfter(st, other) {
			return strings.TrimSuffix("waits for "+other.Name+": "+st.After[other.Name], ": ")
		}
	}
	if st.Phase > ledger.PhaseMain && p.awaitsAnswers() {
		return "waits for the answers of the site"
	}
	return ""
}

// mayStartAfter reports whether the step other has come far enough for st to start.
func (p *pass) mayStartAfter(st, other *ledger.Step) bool {
	// The first phase also has the services that its hooks depend on. Later phases wait for the hooks, but not for those.
	onlyServesHook := other.Phase == ledger.PhaseBefore && ledger.HookOf(p.target.Services[other.Name].Spec) == ""
	if other.Phase < st.Phase && !onlyServesHook {
		return other.State == project.Succeeded || failsAsBefore(other)
	}

	condition := st.After[other.Name]
	status, observed := p.status[other.Name]
	switch {
	case condition == "":
		return true
	case condition == ledger.WhenWritten:
		return !other.Written.IsZero()
	case condition != project.Completed && p.repairsMember(st):
		return true
	case failsAsBefore(other):
		// New tasks that need the other service to work would fail, and take the place of tasks that may still serve.
		return condition == project.Started || !st.Stake().IsResponsible()
	case !observed || other.State == project.Failed:
		return false
	case status.Done && status.LockedOut > 0:
		return true // The deploy goes on without those tasks.
	case condition == project.Completed:
		// A service that the deploy changes needs all of that work done. An unchanged one does not wait for a node that is missing.
		restIsExcused := status.Excused > 0 && status.Done && !st.Stake().IsResponsible()
		return status.Completed >= status.Wanted || restIsExcused
	}

	needed := awaitedSlots(status, st)
	// A service whose slots are all excused is done, but has no task that could serve.
	done := status.Done && (status.Excused == 0 || status.Ready > 0)
	enoughReady := status.Ready >= needed && !status.Patient
	if done || enoughReady {
		return true
	}
	return condition == project.Started && p.haveStarted(status, needed)
}

// haveStarted reports whether the needed number of tasks run, healthy or not. Only the dispatcher knows that of a task that is not yet
// healthy, so the pass lists such tasks, and advance repeats it with the answer.
func (p *pass) haveStarted(status servicestatus.Status, needed int) bool {
	if status.Ready+len(status.Assigned) < needed {
		return false
	}
	p.starting = append(p.starting, status.Assigned...)
	p.wakeAt(p.now.Add(startPoll))
	return !slices.ContainsFunc(status.Assigned, func(id string) bool { return !p.started[id] })
}

// overdue returns the failure of a deploy or rollback whose time is up. Until then it schedules a pass for the deadline.
func (p *pass) overdue() *failure {
	unfinished := p.unfinishedSteps()
	// What this pass writes is not in its view, so it could not be rolled back. The next pass looks at the deadline again.
	if len(unfinished) == 0 || len(p.tx.Changes) > 0 {
		return nil
	}
	deadline, missed, limited := p.deadline(unfinished)
	if !limited {
		return nil
	}
	p.wakeAt(deadline)
	if deadline.After(p.now) {
		return nil
	}

	late := p.lateStep(unfinished)
	late.Detail = p.whyLate(late)

	cause := Causef("%s: %s", missed, describeWait(late))
	if killed := p.status[late.Name].KilledAtStart; killed != nil {
		cause.Message += "; before that, " + killed.Message
	}
	cause.Service = late.Name
	if starting := p.status[late.Name].Assigned; len(starting) > 0 {
		t := p.tx.Task(starting[0])
		cause.Task = t.ID
		cause.Node = p.tx.Node(t.NodeID).GetHostname()
	}
	switch {
	case late.WasFailing() && late.State == project.Running:
		return failureAsBefore(late.Name, late.Stake(), cause)
	case slices.Contains(p.unproven, late):
		return p.failureForLackOfProof(late, cause)
	case p.IsStackDeploy() && p.Options.Timeout == 0:
		// Docker leaves the tasks of a stack deploy pending for as long as it takes.
		return &failure{cause: cause, whyNoRollback: "the tasks of a stack deploy may wait for their nodes without limit"}
	case !ledger.IsResponsibleForAny(unfinished):
		return &failure{cause: cause, whyNoRollback: "the deploy has not changed " + late.Name}
	}
	return &failure{cause: cause}
}

// lateStep is stepToBlame for the verdict. An unproven service that the deploy has not changed excuses no other.
func (p *pass) lateStep(unfinished []*ledger.Step) *ledger.Step {
	others := slices.DeleteFunc(slices.Clone(unfinished), func(st *ledger.Step) bool {
		return st.State == project.Waiting || st.WasFailing() || slices.Contains(p.unproven, st)
	})
	if len(others) > 0 {
		return stepToBlame(others)
	}
	return stepToBlame(unfinished)
}

// stepToBlame returns the unfinished step that a missed deadline is put down to. One that was failing before excuses no other.
func stepToBlame(unfinished []*ledger.Step) *ledger.Step {
	var wasFailing *ledger.Step
	for _, st := range unfinished {
		if st.State == project.Waiting {
			continue
		}
		if !st.WasFailing() {
			return st
		}
		wasFailing = st
	}
	return cmp.Or(wasFailing, unfinished[0])
}

// unfinishedSteps returns the steps that the deploy, or its rollback, still waits for.
func (p *pass) unfinishedSteps() (unfinished []*ledger.Step) {
	for _, st := range p.Steps {
		underWay := st.State == p.State || st.Finishes && st.State == project.Running
		toCome := st.State == project.Waiting && p.State == project.Running
		if underWay || toCome {
			unfinished = append(unfinished, st)
		}
	}
	return unfinished
}

// deadline returns when the unfinished steps are late, and how to tell the user so. limited is false while they may take any time.
func (p *pass) deadline(unfinished []*ledger.Step) (deadline time.Time, missed string, limited bool) {
	// The user's timeout also ends a job or a canary. It does not apply to the rollback, which would have no time left.
	if timeout := p.Options.Timeout; timeout > 0 && p.State == project.Running {
		return p.Started.Add(timeout), fmt.Sprint("timed out after ", timeout), true
	}
	pause, limited := p.longestPause(unfinished)
	if !limited {
		return time.Time{}, "", false
	}
	limit := MaxStall + pause
	return p.Progress.Add(limit), fmt.Sprint("no progress for ", limit), true
}

// longestPause is the longest allowedPause of the steps. limited is false if one of them may take any time.
func (p *pass) longestPause(steps []*ledger.Step) (longest time.Duration, limited bool) {
	for _, st := range steps {
		if st.Patient || p.awaitsEndOfRunning(st) {
			return 0, false
		}
		svc := p.service(st.Name)
		pause := allowedPause(svc)
		if st.Action == project.Create {
			pause += firstStartPause(p.tx, svc)
		}
		longest = max(longest, pause)
	}
	return longest, true
}

// awaitsEndOfRunning reports whether a step waits for running tasks to complete. A migration may take any time, also in a service that
// was deployed before others waited for it, and so is no job.
func (p *pass) awaitsEndOfRunning(st *ledger.Step) bool {
	if st.State != project.Waiting {
		return false
	}

	for name, condition := range st.After {
		status := p.status[name]
		if condition == project.Completed && status.Ready > status.Completed {
			return true
		}
	}
	return false
}

// allowedPause is how long a service may make no progress because of the delays and periods in its own spec.
func allowedPause(svc *store.Service) (sum time.Duration) {
	if svc == nil {
		return 0
	}
	for _, u := range []*swarm.UpdateConfig{svc.Spec.UpdateConfig, svc.Spec.RollbackConfig} {
		if u != nil {
			sum = max(sum, u.Delay+u.Monitor)
		}
	}
	c := cmp.Or(svc.Spec.TaskTemplate.ContainerSpec, &swarm.ContainerSpec{})
	if c.Healthcheck != nil {
		sum += c.Healthcheck.StartPeriod
	}

	// A slot that stops first waits for its old task, which has the grace period of its own version.
	var grace time.Duration
	for _, spec := range []*swarm.ServiceSpec{svc.Spec, svc.Previous} {
		if spec != nil && spec.TaskTemplate.ContainerSpec != nil {
			grace = max(grace, *cmp.Or(spec.TaskTemplate.ContainerSpec.StopGracePeriod, new(time.Duration)))
		}
	}
	return sum + grace
}

// warnOnce is for what a deploy finds out about the app as it runs, and would find again each time.
func (p *pass) warnOnce(text string) {
	earlier := slices.DeleteFunc(slices.Clone(ledger.History(p.tx, p.Stack)), func(rec *ledger.Record) bool { return rec.Revision >= p.Revision })
	isRoutine := slices.Contains(ledger.SaidBy(earlier), text)

	p.KeepNotices([]project.PlanNotice{{Text: text, Routine: isRoutine}})
}

// wakeService ends the sleep of a step's service. Those that wait for it would take it for ready with no task.
func (p *pass) wakeService(st *ledger.Step) {
	if svc := p.service(st.Name); svc != nil && adjusted.Asleep(p.tx, svc) {
		p.tx.Add(adjusted.Sleepers.Delete(svc.Id))
	}
}

// ExplainEnd adds the rule to the cause of a task that has ended with 0 and was to be restarted, as one that sets something up.
func ExplainEnd(c *project.Cause, svc *store.Service) {
	if c == nil || c.ExitCode == nil || *c.ExitCode != 0 || svc == nil || svc.Job() {
		return
	}
	if p := svc.Spec.TaskTemplate.RestartPolicy; p != nil && p.Condition != "" && p.Condition != swarm.RestartPolicyConditionAny {
		return
	}
	fix := "give it the restart condition none"
	if project.ReadAsCompose(svc.Spec.Labels) {
		fix = `give it restart: "no"`
	}
	c.Message += ". A service is expected to keep running, and is restarted whenever it exits. If this one is meant to end, " + fix
}
