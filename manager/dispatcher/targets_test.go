package dispatcher_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/store"
	"skein/runtime/reason"
)

// rollout is a service whose replicas run on node w1.
type rollout struct {
	*replacement
	tasks    []string
	withNext *api.TaskReport // is stored in the commit that creates the next task
}

func newRollout(l *lab, replicas int) *rollout {
	l.node("w1")
	r := &rollout{replacement: &replacement{generation: 1, held: map[string][]uint32{}}}
	r.tasks = l.tasks("web", slices.Repeat([]string{"w1"}, replicas)...)
	r.peer = l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
	for _, task := range r.tasks {
		r.report(running(task))
	}
	r.passSecond()
	return r
}

func (r *rollout) tell(reports ...*api.TaskListeners) {
	r.send(&api.AgentMessage{Kind: &api.AgentMessage_Listeners{Listeners: &api.ListenerBatch{Tasks: reports}}})
	r.passSecond()
}

func (r *rollout) revision() (number uint64) {
	r.l.store.View(func(tx store.ReadTx) { number = tx.Service(id("web")).Revision })
	return number
}

func (r *rollout) create(revision uint64) {
	change := r.creation()
	change.GetCreateTasks().Revision = revision
	changes := []*api.Change{change}
	if r.withNext != nil {
		changes = append(changes, &api.Change{Kind: &api.Change_ReportTask{ReportTask: r.withNext}})
	}
	r.l.apply(changes...)
	r.passSecond()
}

func (r *rollout) reportOfNext(state api.TaskState, why reason.Code) *api.TaskReport {
	return &api.TaskReport{TaskId: r.next, NodeId: id("w1"), State: uint32(state), Reason: reason.Reason{Code: why}.Encode()}
}

// scaleWithinUpdate writes a revision that continues the update.
func (r *rollout) scaleWithinUpdate() { r.writeRevision(swarm.UpdateStateUpdating, r.revision()) }

func (r *rollout) rollBack() { r.writeRevision(swarm.UpdateStateRollbackStarted, r.revision()+1) }

// writeRevision stores a revision together with the state of its update, and the revision with which that has begun.
func (r *rollout) writeRevision(state swarm.UpdateState, updateRevision uint64) {
	var svc *store.Service
	r.l.store.View(func(tx store.ReadTx) { svc = tx.Service(id("web")) })

	r.l.apply(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{
		Id: svc.Id, Name: svc.Name, SpecJson: svc.SpecJson, ForceUpdate: svc.ForceUpdate + 1,
		UpdateStatus: &api.UpdateStatus{ServiceId: svc.Id, State: string(state)},
		Lineage:      &api.Lineage{Revision: svc.Revision + 1, UpdateRevision: updateRevision},
	}}})
}

func (r *rollout) publish(port swarm.PortConfig) {
	r.changeSpec(func(s *swarm.ServiceSpec) { s.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{port}} })
	r.passSecond()
}

func TestTaskKeepsTheTargetOfItsVersion(t *testing.T) {
	type ports = []uint32
	own := swarm.PortConfig{PublishedPort: 8080, TargetPort: 80}
	moved := swarm.PortConfig{PublishedPort: 8080, TargetPort: 3000}
	for _, tt := range []struct {
		name    string
		newest  swarm.PortConfig
		reports []ports
		want    string
	}{
		{name: "it listens there", newest: moved, reports: []ports{{80}}, want: "8080:80"},
		{name: "it listens on both", newest: moved, reports: []ports{{80, 3000}}, want: "8080:80"},
		{name: "it listens later", newest: moved, reports: []ports{{}, {80}}, want: "8080:80"},
		{name: "a new leader has no report yet", newest: moved, want: "8080:80"},
		{name: "a wrong target is corrected", newest: moved, reports: []ports{{}}},
		{name: "the same target", newest: own, reports: []ports{{80}}},
		{name: "another published port", newest: swarm.PortConfig{PublishedPort: 9090, TargetPort: 3000}, reports: []ports{{80}}},
		{name: "another protocol", newest: swarm.PortConfig{Protocol: "udp", PublishedPort: 8080, TargetPort: 3000}, reports: []ports{{80}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				r := newRollout(l, 1)
				defer r.cancel()

				// The task is made after the change, like one that is restarted in a paused update.
				r.publish(own)
				former := r.revision()
				r.publish(tt.newest)
				r.create(former)
				for _, open := range tt.reports {
					r.tell(&api.TaskListeners{TaskId: r.next, Ports: open})
				}

				if got := mappings(r.onMesh.OwnTargets); got != tt.want {
					l.t.Errorf("its own targets are %q, want %q", got, tt.want)
				}
				if got := mappings(r.template.Ports); got != "8080:80" {
					l.t.Errorf("its assignment publishes %q, want 8080:80", got)
				}
			})
		})
	}
}

func mappings(ports []*api.PortConfig) (text string) {
	for _, p := range ports {
		text += fmt.Sprintf("%d:%d", p.Published, p.Target)
	}
	return text
}

func TestHoldFollowsAMovedTarget(t *testing.T) {
	bubble(t, func(l *lab) {
		r := newRollout(l, 1)
		defer r.cancel()
		r.changeSpec(func(s *swarm.ServiceSpec) { s.Mode.Replicated = &swarm.ReplicatedService{} })
		r.publish(swarm.PortConfig{PublishedPort: 8080, TargetPort: 80})
		r.create(r.revision())
		r.report(running(r.next))
		r.listens(r.next)

		r.publish(swarm.PortConfig{PublishedPort: 8080, TargetPort: 3000})
		stop := &api.TaskDesire{TaskIds: append(r.tasks, r.next), Desired: uint32(api.TaskShutdown)}
		l.apply(&api.Change{Kind: &api.Change_DesireTasks{DesireTasks: stop}})
		r.passSecond()

		if held := r.held[api.MeshTable]; !slices.Contains(held, 3000) {
			l.t.Errorf("the mesh holds %v, want the newest target 3000 too", held)
		}
	})
}

// Only such a task fails for a port that has moved to loopback.
func TestWhoIsToldOfAnUpdate(t *testing.T) {
	for _, tt := range []struct {
		name  string
		state swarm.UpdateState
		want  bool
	}{
		{name: "an update", state: swarm.UpdateStateUpdating, want: true},
		{name: "a scale-up or a restart", state: swarm.UpdateStateCompleted},
		{name: "a restart in a paused update", state: swarm.UpdateStatePaused},
		{name: "a rollback", state: swarm.UpdateStateRollbackStarted},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				r := newRollout(l, 2)
				defer r.cancel()
				r.listens(r.tasks[1])
				r.passSecond()

				r.writeRevision(tt.state, r.revision()+1)
				r.create(r.revision())

				if r.assigned.Updating != tt.want {
					l.t.Errorf("the assignment says %v, want %v", r.assigned.Updating, tt.want)
				}
			})
		})
	}
}

func TestWhoAwaitsAnyListener(t *testing.T) {
	type step = func(*rollout)
	listen := func(ports ...uint32) step { // One for each task, or 0.
		return func(r *rollout) {
			var reports []*api.TaskListeners
			for i, port := range ports {
				if port != 0 {
					reports = append(reports, &api.TaskListeners{TaskId: r.tasks[i], UndeclaredPorts: []uint32{port}})
				}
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
	spec := func(change func(*swarm.ServiceSpec)) step { return func(r *rollout) { r.changeSpec(change) } }
	member := spec(func(s *swarm.ServiceSpec) { s.Labels = map[string]string{memberset.Label: "db"} })
	dnsrr := spec(func(s *swarm.ServiceSpec) { s.EndpointSpec = &swarm.EndpointSpec{Mode: swarm.ResolutionModeDNSRR} })
	single := spec(func(s *swarm.ServiceSpec) { s.Mode.Replicated = &swarm.ReplicatedService{} })
	replicas := func(count uint64) step {
		return spec(func(s *swarm.ServiceSpec) { s.Mode.Replicated = &swarm.ReplicatedService{Replicas: &count} })
	}
	autoscaled := spec(func(s *swarm.ServiceSpec) {
		s.Labels = map[string]string{"skein.autoscale.min": "3", "skein.autoscale.max": "9", "skein.autoscale.cpu": "70%"}
	})
	checked := spec(func(s *swarm.ServiceSpec) {
		s.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Healthcheck: &container.HealthConfig{Test: []string{"CMD", "true"}}}
	})
	runsOnSilentNode := func(r *rollout) {
		r.l.node("w2")
		change := r.creation()
		change.GetCreateTasks().Items[0].NodeId = id("w2")
		runs := &api.TaskReport{TaskId: r.next, NodeId: id("w2"), State: uint32(api.TaskRunning)}
		r.l.apply(change, &api.Change{Kind: &api.Change_ReportTask{ReportTask: runs}})
	}
	all := listen(9000, 9000, 9000)
	update := state(swarm.UpdateStateUpdating)

	newVersion := spec(func(s *swarm.ServiceSpec) { s.TaskTemplate.ForceUpdate++ })
	place := func(r *rollout) { r.create(r.revision()) }
	becomes := func(state api.TaskState, why reason.Code) step {
		return func(r *rollout) { r.report(r.reportOfNext(state, why)) }
	}
	givesUp := becomes(api.TaskRunning, reason.NotListening)
	crashes := becomes(api.TaskFailed, reason.Exited)
	firstBatch := func(rest ...step) []step { return append([]step{all, newVersion, update, place}, rest...) }
	givesUpAtLastMoment := func(r *rollout) { r.withNext = r.reportOfNext(api.TaskRunning, reason.NotListening) }
	listensLate := func(r *rollout) { r.tell(&api.TaskListeners{TaskId: r.next, UndeclaredPorts: []uint32{9000}}) }

	for _, tt := range []struct {
		name  string
		steps []step
		want  bool
	}{
		{name: "all listen", steps: []step{all, update}, want: true},
		{name: "the last old task has ended", steps: []step{all, update, end(3)}, want: true},
		{name: "a rollback", steps: []step{all, update, end(3), state(swarm.UpdateStatePaused), state(swarm.UpdateStateRollbackStarted)}, want: true},
		{name: "a new leader hears of them later", steps: []step{update, all}, want: true},
		{name: "the update after", steps: []step{all, update, end(3), state(swarm.UpdateStateCompleted), update}},
		{name: "workers", steps: []step{listen(), update}},
		{name: "different ports", steps: []step{listen(9000, 9000, 9001), update}},
		{name: "an ephemeral port", steps: []step{listen(40000, 40000, 40000), update}},
		{name: "standbys", steps: []step{listen(0, 0, 9000), update}},
		{name: "their leader is left", steps: []step{listen(0, 0, 9000), update, end(2)}},
		{name: "only their leader runs", steps: []step{listen(0, 0, 9000), end(2), update}},
		{name: "each takes over in turn", steps: []step{listen(9000), update, all}},
		{name: "a member set", steps: []step{member, all, update}},
		{name: "no VIP", steps: []step{dnsrr, all, update}},
		{name: "one replica", steps: []step{single, all, update}},
		{name: "an update that scales up from one replica", steps: []step{single, all, end(2), replicas(3), update}, want: true},
		{name: "an update of autoscaled replicas", steps: []step{single, autoscaled, all, update}, want: true},

		{name: "a scale-up", steps: []step{all}, want: true},
		{name: "a scale-up from one task", steps: []step{all, end(2)}, want: true},
		{name: "a scale-up from none", steps: []step{all, end(3)}},
		{name: "a scale-up by the autoscaler", steps: []step{single, autoscaled, all}, want: true},
		{name: "a scale-up of workers", steps: []step{listen()}},
		{name: "a scale-up of workers with an ephemeral port", steps: []step{listen(0, 0, 40000), end(2)}},
		{name: "a scale-up of standbys", steps: []step{listen(9000)}},
		{name: "a scale-up of a member set", steps: []step{member, all}},
		{name: "a scale-up with a health check", steps: []step{checked, all}},
		{name: "a scale-up in a paused update", steps: []step{all, update, state(swarm.UpdateStatePaused)}, want: true},
		{name: "a scale-up before any node has reported"},
		{name: "a scale-up before another node has reported", steps: []step{all, runsOnSilentNode}, want: true},
		{name: "an only replica is replaced", steps: []step{single, all}},
		{name: "a crashed replica is replaced", steps: []step{all, place, crashes}, want: true},
		{name: "the step before still waits", steps: []step{all, place}, want: true},
		{name: "the step before runs, and its ports are yet to be reported", steps: []step{all, place, becomes(api.TaskRunning, "")}, want: true},
		{name: "the step before has waited in vain", steps: []step{all, place, givesUp}},
		{name: "the step before has waited in vain, and listens now", steps: []step{all, place, givesUp, listensLate}, want: true},
		{name: "the step before has waited in vain, and has ended", steps: []step{all, place, givesUp, crashes}, want: true},
		{name: "the siblings listen only since the step before", steps: []step{listen(), place, all}, want: true},

		{name: "a task has waited in vain", steps: firstBatch(givesUp)},
		{name: "the same as the next is placed", steps: firstBatch(givesUpAtLastMoment)},
		{name: "the same, and it listens later", steps: firstBatch(givesUp, listensLate)},
		{name: "the same, and it has ended since", steps: firstBatch(givesUp, func(r *rollout) {
			first := r.next
			place(r)
			r.report(&api.TaskReport{TaskId: first, State: uint32(api.TaskFailed)})
		})},
		{name: "the same, and the service is scaled", steps: firstBatch(givesUp, (*rollout).scaleWithinUpdate)},
		{name: "the same under the leader before", steps: []step{newVersion, update, place, givesUp, listensLate, all}},
		{name: "the rollback of that update", steps: firstBatch(givesUp, place, (*rollout).rollBack), want: true},
		{name: "a task of an earlier update has waited in vain", steps: []step{place, givesUp, listensLate, all, newVersion, update}, want: true},
		{name: "a task still waits", steps: firstBatch(), want: true},
		{name: "a task has crashed", steps: firstBatch(crashes), want: true},
		{name: "a task has failed for a port on loopback", steps: firstBatch(becomes(api.TaskFailed, reason.NotListening)), want: true},
		{name: "a task runs, and its ports are yet to be reported", steps: firstBatch(becomes(api.TaskRunning, "")), want: true},
		{name: "a task runs with another complaint", steps: firstBatch(becomes(api.TaskRunning, reason.OldSecrets)), want: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				r := newRollout(l, 3)
				defer r.cancel()
				for _, happen := range tt.steps {
					happen(r)
					r.passSecond()
				}

				r.create(r.revision())
				if r.assigned.AwaitsListener != tt.want || r.onNetwork.AwaitsListener != tt.want {
					l.t.Errorf("the assignment says %v and the endpoint %v, want %v", r.assigned.AwaitsListener, r.onNetwork.AwaitsListener, tt.want)
				}
				if len(r.assigned.ServiceListens) > 0 {
					l.t.Errorf("%v count as declared ports", r.assigned.ServiceListens)
				}
			})
		})
	}
}
