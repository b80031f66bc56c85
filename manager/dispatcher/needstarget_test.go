package dispatcher_test

import (
	"cmp"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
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
		{name: "no old task", steps: []step{all, end(2), newVersion, update, place, runsWith(80)}},

		{name: "nothing ever listened", steps: []step{listen(0, 0), newVersion, update}},
		{name: "they listen on an exposed port only", steps: []step{listen(9090, 9090), newVersion, update}},
		{name: "they listen on the target of the new version only", steps: []step{listen(8000, 8000), mistype, update}},
		{name: "UDP", published: &swarm.PortConfig{Protocol: "udp", PublishedPort: 8080, TargetPort: 80}, steps: []step{all, newVersion, update}},

		{name: "a standby", steps: []step{listen(80, 0), newVersion, update}},
		{name: "a standby with a metrics port", steps: []step{listen(80, 9090), newVersion, update}},
		{name: "the standby takes over", steps: []step{listen(80, 0), newVersion, update, end(1), all}},
		{name: "the same, and another update supersedes it", steps: []step{listen(80, 0), newVersion, update, end(1), all, newVersion, update}},
		{name: "the same, and the update after", steps: []step{listen(80, 0), newVersion, update, end(1), all, complete, newVersion, update}, want: true},
		{name: "a standby that is still starting", steps: []step{all, place, newVersion, update}},
		{name: "a new task runs as a standby", steps: []step{all, newVersion, update, place, runsWith()}},
		{name: "a new leader has not heard of one task", steps: []step{listen(80), newVersion, update}},
		{name: "a new leader hears of them later", steps: []step{newVersion, update, all}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				r := newRollout(l, 0)
				defer r.cancel()

				r.publish(*cmp.Or(tt.published, &web))
				oldRevision := r.revision()
				for range 2 {
					r.create(oldRevision)
					r.report(running(r.next))
					r.tasks = append(r.tasks, r.next)
				}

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
