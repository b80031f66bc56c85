package deploy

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
	"skein/manager/store"
)

const (
	// maxStall is how long a deploy without a timeout may stand still, beyond the delays and periods in its specs.
	maxStall = 10 * time.Minute
	// startPoll is for the condition service_started, which no change of the store announces.
	startPoll = 250 * time.Millisecond
)

// pass is one look at a deploy. It changes the record, and collects what is to be committed with it.
type pass struct {
	*record
	tx      *collector
	now     time.Time
	target  revision
	status  map[string]updateStatus // of the services that were written before this pass
	started map[string]bool         // tasks that run, but are not healthy yet

	listener *listener

	starting          []string // tasks whose start a step waits for
	wake              time.Time
	changed, newCause bool
}

// decide returns nil for a deploy that is over. target is a cache. refusals are the store's answers to the passes just before.
func decide(tx store.ReadTx, id string, target *store.Document[revision], heard *listener, started map[string]bool, refusals []error) *pass {
	rec := load(tx, id)
	if rec == nil || rec.State.Done() {
		return nil
	}
	if tx.Document(revisions.ID(id)).GetMeta().GetVersion() != target.Version {
		*target = revisions.Get(tx, id)
	}
	p := &pass{record: rec, tx: &collector{ReadTx: tx}, now: time.Now().UTC(), target: target.Value, status: map[string]updateStatus{}, started: started}
	p.listener = heard
	was, cause := encode(rec), rec.Cause
	switch {
	case p.State == project.RollingBack:
		p.watchRollback()
	case p.Sending.After(p.now) && p.Cancelled == "":
		p.wakeAt(p.Sending)
	case !p.Sending.IsZero() && refusals == nil:
		p.closeSending()
	default:
		p.noteBaselines()
		p.listen()
		p.run(refusals)
		p.pauseRegressed()
	}
	p.changed, p.newCause = !bytes.Equal(encode(rec), was), cause == nil && rec.Cause != nil
	return p
}

func (p *pass) wakeAt(t time.Time) {
	if !t.IsZero() && (p.wake.IsZero() || t.Before(p.wake)) {
		p.wake = t
	}
}

// failure is a cause, and why the stack is not rolled back for it; empty if it is.
type failure struct {
	cause *project.Cause
	stays string
}

func failuref(stays, format string, args ...any) *failure {
	return &failure{&project.Cause{Message: fmt.Sprintf(format, args...)}, stays}
}

func (p *pass) run(refusals []error) {
	f := p.judge()
	switch {
	case p.Cancelled != "":
		f = failuref("", "cancelled by %s", p.Cancelled)
	case f != nil && f.stays == "":
	case refusals != nil:
		f, refusals = failuref("", "%v", refusals[0]), refusals[1:]
	default:
		// A failure that rolls nothing back lets the other services finish.
		if p.startSteps(); f == nil || p.any(project.Running) {
			f = p.overdue()
		}
	}
	switch {
	case f != nil && len(refusals) > 0:
		p.fail(failure{f.cause, refusals[0].Error()})
	case f != nil:
		p.fail(*f)
	case !p.any(project.Running) && !p.any(project.Waiting):
		p.end(p.tx, project.Succeeded, nil)
	}
}

func (p *pass) any(state project.State) bool {
	return slices.ContainsFunc(p.Steps, func(st *step) bool { return st.State == state })
}

// service returns a service of the stack, nil if there is none.
func (p *pass) service(name string) *store.Service {
	if svc := p.tx.ServiceByName(name); svc != nil && svc.Spec.Labels[api.StackLabel] == p.Stack {
		return svc
	}
	return nil
}

// judge brings the states of the steps up to date, and returns the failure that counts.
func (p *pass) judge() (first *failure) {
	for _, st := range p.Steps {
		if f := p.judgeStep(st); f != nil {
			if st.State = project.Failed; first == nil || first.stays != "" && f.stays == "" {
				first = f
			}
		}
	}
	return first
}

func (p *pass) judgeStep(st *step) *failure {
	svc, want := p.service(st.Name), p.target.Services[st.Name].Spec
	const byOthers = "somebody else has changed the stack"
	switch {
	case st.Written.IsZero():
		var have *swarm.ServiceSpec
		if svc = p.tx.ServiceByName(st.Name); svc != nil {
			have = svc.Spec
		}
		if st.Footing == nil && st.changes() {
			st.Footing = footingOf(p.tx, svc)
		}
		if st.State = project.Waiting; st.Action != "" && !p.stillAsPlanned(st, have) {
			return failuref(byOthers, "service %s has changed since the plan was made", st.Name)
		}
		return nil
	case want == nil && (st.Action == project.Remove || st.Inherited):
		st.State = project.Succeeded
		return nil
	case svc == nil || want == nil:
		return failuref(byOthers, "service %s was removed during the deploy", st.Name)
	}
	since := st.Written
	if st.Action == "" { // what the deploy changes may be what it lacked
		since = p.Progress
	}
	status := p.observe(st, svc, since)
	if st.State = project.Running; status.Done {
		st.State = project.Succeeded
	}
	replaced := st.Action != "" && fields(svc.Spec.TaskTemplate, want.TaskTemplate) != nil
	switch {
	case status.Returned != nil && st.Action != "":
		return &failure{cause: status.Returned}
	case replaced:
		return failuref(byOthers, "service %s was changed during the deploy", st.Name)
	case status.Failure == nil:
		return nil
	case !st.changes():
		return &failure{status.Failure, "the deploy has not changed " + st.Name}
	case st.FailureAction != "" && st.FailureAction != string(swarm.UpdateFailureActionRollback):
		return &failure{status.Failure, st.Name + " has failure_action: " + st.FailureAction}
	}
	return &failure{cause: status.Failure}
}

func (p *pass) observe(st *step, svc *store.Service, since time.Time) updateStatus {
	status := readStatus(p.tx, svc, since, p.now)
	if p.excusesShortage(st, svc, status) {
		status.excuse(st.changes() && p.State != project.RollingBack && !p.givesUpOn(svc))
	}
	p.explainHold(svc, &status)
	p.judgeAnswers(st, svc, &status)
	p.status[st.Name] = status
	p.wakeAt(status.Wake)
	if status.Ready > st.Most || st.Patient && !status.Patient {
		st.Most, p.Progress = max(st.Most, status.Ready), p.now
	}
	st.Ready, st.Wanted, st.Detail, st.Patient = status.Ready, status.Wanted, status.Detail, status.Patient
	return status
}

// startSteps writes the services that have nothing left to wait for.
func (p *pass) startSteps() {
	for _, st := range p.Steps {
		if st.State != project.Waiting {
			continue
		}
		if st.Detail = p.awaited(st); st.Detail != "" {
			continue
		}
		st.State, st.Written, p.Progress = project.Running, p.now, p.now
		p.wakeAt(p.now)
		p.wakeService(st)
		if p.Options.Force {
			force(p.tx, p.target.Services[st.Name])
		}
		if svc := p.target.Services[st.Name]; st.Action != "" {
			p.write(p.tx, st, svc)
			p.logStep(st, svc.ID)
		}
	}
}

// awaited says what a step waits for; empty for nothing.
func (p *pass) awaited(st *step) string {
	for _, other := range p.Steps {
		condition, status := st.After[other.Name], p.status[other.Name]
		_, observed := p.status[other.Name]
		var met bool
		switch {
		case other.Phase < st.Phase && (other.Phase != phaseBefore || hookOf(p.target.Services[other.Name].Spec) != ""):
			met = other.State == project.Succeeded
		case condition == "":
			continue
		case condition == written:
			met = !other.Written.IsZero()
		case condition != project.Completed && p.repairsMember(st):
			continue
		case !observed || other.State == project.Failed:
		case condition == project.Completed:
			met = status.Completed >= status.Wanted || status.Excused > 0 && status.Done && !st.changes()
		default:
			needed := status.awaitedSlots(st)
			done := status.Done && (status.Excused == 0 || status.Ready > 0)
			met = done || status.Ready >= needed && !status.Patient || condition == project.Started && p.haveStarted(status, needed)
		}
		if !met {
			return strings.TrimSuffix("waits for "+other.Name+": "+condition, ": ")
		}
	}
	return ""
}

func (p *pass) haveStarted(status updateStatus, needed int) bool {
	if status.Ready+len(status.Assigned) < needed {
		return false
	}
	p.starting = append(p.starting, status.Assigned...)
	p.wakeAt(p.now.Add(startPoll))
	return !slices.ContainsFunc(status.Assigned, func(id string) bool { return !p.started[id] })
}

// overdue returns the failure of a deploy or rollback whose time is up.
func (p *pass) overdue() *failure {
	var late *step
	var grace time.Duration
	patient := false
	changeIsLate := false
	for _, st := range p.Steps {
		if st.State == p.State || st.State == project.Waiting && p.State == project.Running {
			late, patient, grace = cmp.Or(late, st), patient || st.Patient, max(grace, pauses(p.service(st.Name)))
			changeIsLate = changeIsLate || st.changes()
		}
	}
	deadline, what := p.Progress.Add(maxStall+grace), fmt.Sprint("no progress for ", maxStall+grace)
	if t := p.Options.Timeout; t > 0 && p.State == project.Running {
		deadline, what, patient = p.Started.Add(t), fmt.Sprint("timed out after ", t), false
	}
	if late == nil || patient || len(p.tx.changes) > 0 { // what this pass writes is not in its view, so it could not be rolled back
		return nil
	}
	if p.wakeAt(deadline); deadline.After(p.now) {
		return nil
	}
	f := failuref("", "%s: service %s has %d of %d tasks ready%s", what, late.Name, late.Ready, late.Wanted, strings.TrimSuffix(": "+late.Detail, ": "))
	if f.cause.Service = late.Name; len(p.status[late.Name].Assigned) > 0 {
		t := p.tx.Task(p.status[late.Name].Assigned[0])
		f.cause.Task, f.cause.Node = t.ID, p.tx.Node(t.NodeID).GetHostname()
	}
	if !changeIsLate {
		f.stays = "the deploy has not changed " + late.Name
	}
	if p.Options.Supersede && p.Options.Timeout == 0 {
		f.stays = "the tasks of a stack deploy may wait for their nodes without limit"
	}
	return f
}

// pauses is how long a service may stand still by its own spec.
func pauses(svc *store.Service) (sum time.Duration) {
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
	return sum + *cmp.Or(c.StopGracePeriod, new(time.Duration))
}
