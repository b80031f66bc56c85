package orchestrator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/rollout"
	"skein/manager/api/specdefault"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/canarystate"
	"skein/manager/volumes"
	"skein/runtime/reason"
)

// canaryPass is a pass over all slots of a service that has a canary or blue/green update, or is about to.
type canaryPass struct {
	*pass
	settings *rollout.Settings // nil: the current spec asks for rolling updates
	state    canarystate.State
	version  uint64 // of the state's document
}

func hasCanary(view store.ReadTx, service string) bool {
	return view.Document(canarystate.States.ID(service)) != nil
}

// runCanary reports whether it has dealt with the service. It makes at most one change of the state, which brings the next pass about.
func runCanary(p *pass) bool {
	doc := canarystate.States.Get(p.view, p.svc.Id)
	c := &canaryPass{p, p.facts(p.svc.Spec).canary, doc.Value, doc.Version}
	if c.version == 0 {
		return c.begin()
	}
	switch s := &c.state; {
	case s.Phase == canarystate.Replaced:
		if !c.begin() {
			c.out.last = canarystate.Delete(c.svc.Id)
		}
	case !c.asksFor(s.New):
		c.replace()
	case !slices.Contains(s.New, c.svc.Revision):
		s.New = append(c.kept(s.New), c.svc.Revision)
		c.save()
	case s.Phase == canarystate.Rolling && (isUpdating(c.svc) || slices.ContainsFunc(c.slots, isOutdated) && !c.standsStill()):
		return false
	case s.Phase == canarystate.Rolling:
		c.out.last = canarystate.Delete(c.svc.Id)
	case s.Phase == canarystate.Aborted && swarm.UpdateState(c.svc.UpdateStatus.GetState()) == swarm.UpdateStateRollbackStarted:
		// The rollback has kept all that was new to the tasks, such as a variable. Another one would do the same, without end.
		c.replace()
	case s.Phase == canarystate.Aborted && !c.standsStill():
		c.abort()
	case s.Phase == canarystate.Promoted && !c.awaitsMonitor() || c.settings == nil || len(c.kept(s.Old)) == 0 || c.replicas() == 0:
		c.finish()
	case s.Phase == canarystate.Running && c.soleWriter() != "": // it was scaled down to one replica, say
		s.Abort(volumes.Open(c.view, nil).CanaryRefused(c.svc.Spec))
		c.save()
	default:
		c.runBoth()
	}
	return true
}

func (c *canaryPass) save() {
	c.out.last = append(c.out.last, canarystate.Put(store.Document[canarystate.State]{Name: c.svc.Id, Version: c.version, Value: c.state})...)
}

// kept leaves out the revisions of which no task can be made any more.
func (c *canaryPass) kept(revisions []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(revisions), func(r uint64) bool { return c.svc.Revs[r] == nil })
}

// asksFor reports whether the current spec has the tasks of these revisions.
func (c *canaryPass) asksFor(revisions []uint64) bool {
	return slices.ContainsFunc(revisions, func(r uint64) bool { return c.matcher().HasSameTasks(r) })
}

func (c *canaryPass) isNew(t *store.Task) bool { return slices.Contains(c.state.New, t.Revision) }

// say sets the update's status, if that is news.
func (c *canaryPass) say(code reason.Code, message string) {
	st := c.svc.UpdateStatus
	if st.GetState() != string(swarm.UpdateStateUpdating) || c.superseded(swarm.UpdateStateUpdating) {
		st = &api.UpdateStatus{Started: max(c.now, c.svc.RevisionCreated())}
	}
	if st.Message != message {
		c.setStatus(st, swarm.UpdateStateUpdating, reason.Reason{Code: code}, message)
	}
}

// begin stores the state, so that proxies spare the new tasks before there are any. A rollback is no canary, and neither is an update of a
// service of which nothing runs, or of the sole writer of a volume.
func (c *canaryPass) begin() bool {
	status := swarm.UpdateState(c.svc.UpdateStatus.GetState())
	if c.settings == nil || status != "" && !c.superseded(status) || c.soleWriter() != "" {
		return false
	}
	old, fresh := c.versions()
	if len(old) == 0 {
		return false
	}
	spec := lineage.EncodeSpec(*c.svc.Revs[old[len(old)-1]])
	if slices.Contains(c.state.Old, old[len(old)-1]) {
		spec = c.state.OldSpec // of the canary that this one replaces: its revision may be gone
	}
	c.state = canarystate.State{Phase: canarystate.Running, Started: time.Unix(0, c.now).UTC(), Old: old, New: fresh, OldSpec: spec,
		Replicas: specdefault.Replicas(c.svc.Spec), Target: c.settings.Steps[0]}
	c.say(reason.Canary, c.state.Message(c.settings))
	c.save()
	return true
}

// versions returns the revisions of the other version that most tasks run, and those of the current one.
func (c *canaryPass) versions() (old, fresh []uint64) {
	running, most, wanted := map[string]int{}, "", map[uint64]bool{c.svc.Revision: true}
	for _, s := range c.slots {
		for _, t := range slices.Concat(s.wanted, s.leave) {
			if spec := c.svc.Revs[t.Revision]; c.matcher().HasSameTasks(t.Revision) {
				wanted[t.Revision] = true
			} else if t.State == api.TaskRunning && spec != nil {
				version := c.facts(spec).version.Fingerprint
				if running[version]++; running[version] > running[most] {
					most = version
				}
			}
		}
	}
	for _, r := range c.svc.Revisions {
		if c.facts(c.svc.Revs[r.Number]).version.Fingerprint == most {
			old = append(old, r.Number)
		}
	}
	return old, slices.Sorted(maps.Keys(wanted))
}

// endVersion ends the new tasks, or else the old ones in whose slots a new one runs.
func (c *canaryPass) endVersion(fresh bool) {
	for _, s := range c.slots {
		c.endVersionIn(s, fresh)
	}
}

func (c *canaryPass) endVersionIn(s *slot, fresh bool) {
	tasks := slices.Concat(s.wanted, s.leave, s.lost)
	replaced := slices.ContainsFunc(tasks, func(t *store.Task) bool { return c.isNew(t) && t.State == api.TaskRunning })
	if !s.state.isSetAside() && (fresh || replaced) {
		c.shutdown(s, slices.DeleteFunc(tasks, func(t *store.Task) bool { return c.isNew(t) != fresh })...)
		c.out.cut()
	}
}

// replace deals with a rollback or a third version. Each slot keeps one of its two versions.
func (c *canaryPass) replace() {
	if c.state.SideBySide() {
		for _, s := range c.slots {
			c.endVersionIn(s, !c.outlastsCanary(s))
		}
	}

	c.state.Phase = canarystate.Replaced
	c.save()
}

// outlastsCanary reports whether the new task of a slot stays in place of the old one when the canary is replaced.
func (c *canaryPass) outlastsCanary(s *slot) bool {
	if c.asksFor(c.state.Old) {
		return false
	}
	if c.state.Percent == 100 {
		return true
	}

	// A version that visitors are not to see, or that was rolled back from, must not get an ordinary replica's share of the requests.
	// A canary whose first share is only waiting for its tasks is meant to be seen, unlike a blue/green version before its switch.
	hasPartialTarget := c.state.Target > 0 && c.state.Target < 100
	isHidden := c.state.Percent == 0 && !hasPartialTarget
	isRollback := swarm.UpdateState(c.svc.UpdateStatus.GetState()) == swarm.UpdateStateRollbackStarted
	if isHidden || isRollback || c.state.Phase == canarystate.Aborted {
		return false
	}

	// If the canary is the fix for an old version that crashes, nothing else would serve.
	newServes := slices.ContainsFunc(s.tasks, func(t *store.Task) bool { return c.isNew(t) && c.serves(t) })
	oldServes := slices.ContainsFunc(s.tasks, func(t *store.Task) bool { return !c.isNew(t) && c.serves(t) })
	return newServes && !oldServes
}

// finish leaves the slots that have no new task to the rolling update.
func (c *canaryPass) finish() {
	c.endVersion(false)
	c.state.Phase = canarystate.Rolling
	c.say(reason.Rolling, inProgress)
	c.save()
}

// abort rolls back to the spec before the canary, but not what was scaled since.
func (c *canaryPass) abort() {
	old := lineage.DecodeSpec(c.state.OldSpec)
	target := lineage.AfterFailure(c.view, c.svc)
	if target == nil || !lineage.SameVersion(target.Spec, old) {
		// The canary began in the middle of another update. The tasks that serve beside it are the ones to keep.
		scaled := revise.Settings{revise.ReplicasSetting: specdefault.Replicas(c.svc.Spec)}
		settings := scaled.Undo(revise.SettingsOf(old), revise.Settings{revise.ReplicasSetting: c.state.Replicas})
		// If the canary tries nothing but a rotation, it is that which has failed.
		if lineage.TaskVersionOf(old) != lineage.TaskVersionOf(c.svc.Spec) {
			old = revise.SettingsOf(old).WithRotations(c.view, lineage.WithoutFailedRotations(c.view, c.svc, old)).ApplyTo(old)
		}
		target = &lineage.RollbackTarget{Spec: settings.ApplyTo(old)}
	}
	st := &api.UpdateStatus{Started: max(c.now, c.svc.RevisionCreated())}
	c.out.last, c.out.instead = c.rollbackTo(target, st, cmp.Or(c.state.Reason, reason.Reason{Code: reason.CanaryAborted}), "due to "+c.state.Cause)
}
