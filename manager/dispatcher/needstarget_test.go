package dispatcher_test

import (
	"cmp"
	"testing"
	"testing/synctest"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

func TestWhoNeedsAPublishedTarget(t *testing.T) {
	type step = func(*rollout)
	web := swarm.PortConfig{PublishedPort: 8080, TargetPort: 80}

	// listen reports one port for each old task, or 0.
	listen := func(ports ...uint32) step {
		return func(r *rollout) {
			var reports []*api.TaskListeners
			for i, port := range ports {
				report := &api.TaskListeners{TaskId: r.tasks[i]}
				if port != 0 {
					report.Ports = []uint32{port}
				}
				reports = append(reports, report)
			}
			r.tell(reports...)
		}
	}
	state := func(state swarm.UpdateState) step {
		return func(r *rollout) {
			r.l.apply(&api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: &api.UpdateStatus{ServiceId: id("web"), State: string(state)}}})
		}
	}
	end := func(count int) step {
		return func(r *rollout) {
			for _, task := range r.tasks[:count] {
				r.report(&api.TaskReport{TaskId: task, State: uint32(api.TaskShutdown)})
			}
		}
	}
	all := listen(80, 80)
	newVersion := func(r *rollout) { r.changeSpec(func(s *swarm.ServiceSpec) { s.TaskTemplate.ForceUpdate++ }) }
	mistype := func(r *rollout) { r.publish(swarm.PortConfig{PublishedPort: 8080, TargetPort: 8000}) }
	update := state(swarm.UpdateStateUpdating)
	pause := state(swarm.UpdateStatePaused)
	complete := state(swarm.UpdateStateCompleted)
	place := func(r *rollout) { r.create(r.revision()) }
	runsWith := func(ports ...uint32) step {
		return func(r *rollout) {
			r.tell(&api.TaskListeners{TaskId: r.next, Ports: ports})
			r.report(running(r.next))
		}
	}

	elect := func(r *rollout) {
		r.cancel()
		r.l.elect()
		r.peer = r.l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
	}
	loseNewTask := func(r *rollout) { r.report(&api.TaskReport{TaskId: r.next, State: uint32(api.TaskFailed)}) }

	for _, tt := range []struct {
		name      string
		published *swarm.PortConfig // by the old tasks, in place of web
		steps     []step
		isOld     bool // the task that is asked about
		want      bool
	}{
		{name: "all old tasks listen", steps: []step{all, newVersion, update}, want: true},
		{name: "the target is mistyped", steps: []step{all, mistype, update}, want: true},
		{name: "the last old task has ended", steps: []step{all, newVersion, update, end(2)}, want: true},
		{name: "a new task listens", steps: []step{all, newVersion, update, place, runsWith(80)}, want: true},
		{name: "another update supersedes it", steps: []step{all, newVersion, update, place, end(2), mistype, update}, want: true},
		{name: "scaling within the update", steps: []step{all, newVersion, update, (*rollout).scaleWithinUpdate}, want: true},
		{name: "a pause while an old task serves", steps: []step{all, newVersion, update, end(1), pause}, want: true},
		{name: "a pause without an old task", steps: []step{all, newVersion, update, end(2), pause}},
		{name: "a task of the old version", steps: []step{all, newVersion, update}, isOld: true},
		{name: "no update", steps: []step{all, newVersion}},
		{name: "a rollback", steps: []step{all, newVersion, update, (*rollout).rollBack}},
		{name: "no old task is left", steps: []step{all, end(2), newVersion, update}, want: true},

		{name: "a new leader", steps: []step{all, mistype, update, elect}, want: true},
		{name: "a new leader that has heard of no task", steps: []step{all, elect, mistype, update}, want: true},
		{name: "the leader is lost with the only task", steps: []step{all, mistype, update, end(2), place, elect, loseNewTask}, want: true},
		{name: "a new leader, and a standby has taken over", steps: []step{listen(80, 0), newVersion, update, end(1), elect, all}},
		{name: "a new leader hears of tasks that ran before it", steps: []step{elect, all, newVersion, update}, want: true},

		{name: "nothing ever listened", steps: []step{listen(0, 0), newVersion, update}},
		{name: "they listen on an exposed port only", steps: []step{listen(9090, 9090), newVersion, update}},
		{name: "they listen on the target of the new version only", steps: []step{listen(8000, 8000), mistype, update}},
		{name: "a leftover debug port beside a route", published: &swarm.PortConfig{PublishedPort: 9229, TargetPort: 9229}, steps: []step{all, newVersion, update}},
		{name: "UDP", published: &swarm.PortConfig{Protocol: "udp", PublishedPort: 8080, TargetPort: 80}, steps: []step{all, newVersion, update}},

		{name: "a standby", steps: []step{listen(80, 0), newVersion, update}},
		{name: "a standby with a metrics port", steps: []step{listen(80, 9090), newVersion, update}},
		{name: "the standby takes over", steps: []step{listen(80, 0), newVersion, update, end(1), all}},
		{name: "the same, and another update supersedes it", steps: []step{listen(80, 0), newVersion, update, end(1), all, newVersion, update}},
		{name: "the same, and the update after", steps: []step{listen(80, 0), newVersion, update, end(1), all, complete, newVersion, update}, want: true},
		{name: "a standby that is still starting", steps: []step{place, all, newVersion, update}},
		{name: "a standby was added", steps: []step{all, place, runsWith(), newVersion, update}},
		{name: "the version before the last listened", steps: []step{all, newVersion, update, end(2), place, runsWith(), complete, newVersion, update}},
		{name: "a new task that runs without its port excuses no other", steps: []step{all, newVersion, update, place, runsWith()}, want: true},
		{name: "one task has not reported", steps: []step{listen(80), newVersion, update}},
		{name: "they report only during the update", steps: []step{newVersion, update, all}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				r := newRollout(l, 0)
				defer func() { r.cancel() }()

				r.publish(*cmp.Or(tt.published, &web))
				oldRevision := r.revision()
				for range 2 {
					r.create(oldRevision)
					r.report(running(r.next))
					r.tasks = append(r.tasks, r.next)
				}
				r.passSecond()

				for _, happen := range tt.steps {
					happen(r)
					r.passSecond()
				}

				if tt.isOld {
					r.create(oldRevision)
				} else {
					place(r)
				}
				if r.assigned.TaskId != r.next || r.assigned.NeedsTarget != tt.want {
					l.t.Errorf("the assignment is %v, want one of task %s with needs_target: %v", r.assigned, r.next, tt.want)
				}
			})
		})
	}
}

func TestListeningOnATargetIsStoredOnce(t *testing.T) {
	bubble(t, func(l *lab) {
		r := newRollout(l, 0)
		defer r.cancel()
		r.publish(swarm.PortConfig{PublishedPort: 8080, TargetPort: 80})
		r.create(r.revision())
		r.report(running(r.next))
		r.passSecond()

		type stored struct {
			version, serviceVersion uint64
			documents               int
		}
		read := func() (s stored) {
			const listeners store.Collection[struct{}] = "listens-on-published-target"
			l.store.View(func(tx store.ReadTx) {
				s = stored{version: tx.Version(), documents: len(listeners.Names(tx, ""))}
				if svc := tx.Service(id("web")); svc != nil {
					s.serviceVersion = svc.Meta.GetVersion()
				}
			})
			return s
		}

		before := read()
		for range 3 {
			r.tell(&api.TaskListeners{TaskId: r.next, Ports: []uint32{80}})
		}
		want := stored{version: before.version + 1, serviceVersion: before.serviceVersion, documents: 1}
		if got := read(); got != want {
			l.t.Errorf("after three reports the store has %+v, want %+v", got, want)
		}

		l.resign()
		l.apply(&api.Change{Kind: &api.Change_DeleteService{DeleteService: id("web")}})
		l.elect()
		synctest.Wait()
		if read().documents > 0 {
			l.t.Error("the document outlasts its service")
		}
	})
}
