package orchestrator

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/manager/store/revisionnote"
)

// This file owns one rule: an exit does not count against a service while one that it depends on is still starting. Many programs
// simply exit until their database answers.

// dependencyPause is the least restart delay after such an exit. It does not grow, so the app follows soon after a slow database.
const dependencyPause = 2 * time.Second

// ExitExcused returns a function that reports whether a task of the service has exited while a dependency was still starting. It is
// valid as long as the view.
func ExitExcused(view store.ReadTx, svc *store.Service) func(*store.Task) bool {
	v := newCache().viewOf(view, svc, time.Now())
	return func(t *store.Task) bool { return v.isExcused(t, v.clean) }
}

// startup is the time in which a task was on its way to running, in Unix nanoseconds. until is 0 if it still is.
type startup struct{ from, until int64 }

// overlaps compares stored times, so an exit stays excused when the dependency is up. The exit may even come after that, from a
// connection that was tried before.
func (s startup) overlaps(ended *store.Task) bool {
	began := max(ended.Created, ended.StartAfter)
	return s.from <= ended.Updated && (s.until == 0 || s.until > began)
}

func (p *pass) excused(t *store.Task) bool { return p.isExcused(t, p.continues) }

// isExcused passes continues on to allowsSuccessor. Only a pass knows when an earlier version goes on in its slot.
func (v *serviceView) isExcused(t *store.Task, continues func(*store.Task) bool) bool {
	exited := ownEnd(v.svc, t) && t.State != api.TaskRejected
	// If the restart policy gives the slot up, no dependency will bring it back.
	if !exited || !allowsSuccessor(v.svc, t, continues) {
		return false
	}
	return slices.ContainsFunc(v.dependencyStartups(), func(s startup) bool { return s.overlaps(t) })
}

func (v *serviceView) dependencyStartups() []startup {
	if v.startups != nil {
		return v.startups
	}
	v.startups = []startup{}
	for _, name := range dependson.Of(v.view, v.svc.Spec.Labels[api.StackLabel]).All(v.svc.Name) {
		if dependency := v.view.ServiceByName(name); dependency != nil && !dependency.Job() {
			v.startups = append(v.startups, startupsOf(v.view, dependency, v.setUpTimeOf(dependency))...)
		}
	}
	return v.startups
}

// unseenSetUp is how long a new service without a health check is taken to set itself up, as a database does on an empty volume.
const unseenSetUp = 30 * time.Second

// setUpTimeOf returns for how long the running tasks of a dependency still count as starting. The guess delays the verdict on a version
// that really crashes, so it is made only in the deploy that creates the dependency.
func (v *serviceView) setUpTimeOf(dependency *store.Service) time.Duration {
	container := dependency.Spec.TaskTemplate.ContainerSpec
	hasCheck := container != nil && container.Healthcheck != nil
	cause := revisionnote.CauseOf(lineage.RevisionOf(v.view, dependency, dependency.Revision))
	isOfSameDeploy := cause.DeployID != "" && cause == revisionnote.CauseOf(lineage.RevisionOf(v.view, v.svc, v.svc.Revision))
	if hasCheck || dependency.Previous != nil || !isOfSameDeploy {
		return 0
	}
	return unseenSetUp
}

// startupsOf returns when the tasks of a service were starting. A service that has failed or is in a crash loop is not starting.
func startupsOf(view store.ReadTx, svc *store.Service, setUp time.Duration) (startups []startup) {
	if lineage.UpdateFailed(view, svc) {
		return nil
	}
	viable := false
	for _, t := range view.TasksByService(svc.Id) {
		wanted := t.Desired <= api.TaskRunning && !noRoom(t) && !OnDownNode(view, t)
		looping := t.Restarts.GetCrashes() >= CrashLoopLength
		viable = viable || wanted && !looping
		switch {
		case looping:
		case t.Started != 0:
			startups = append(startups, startup{from: t.Created, until: t.Started + int64(setUp)})
		case t.State.Terminal():
			startups = append(startups, startup{from: t.Created, until: t.Updated})
		case wanted:
			startups = append(startups, startup{from: t.Created})
		}
	}
	if !viable {
		return nil
	}
	return startups
}
