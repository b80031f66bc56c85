package dispatcher_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/store"
)

// replacement is a service with one replica on node w1, which listens on the published port 80. Its methods are what may happen next.
type replacement struct {
	*peer
	old, next  string
	generation uint32

	held  map[string][]uint32 // by table, as the node was told
	beats uint64

	// What the node was told of the newest task.
	assigned          *api.Assignment
	template          *api.Template
	onMesh, onNetwork *api.TaskEndpoint
}

type event = func(*replacement)

func replay(l *lab, events []event) *replacement {
	l.node("w1")
	r := &replacement{old: l.tasks("web", "w1")[0], generation: 1, held: map[string][]uint32{}}
	r.peer = l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
	r.changeSpec(func(s *swarm.ServiceSpec) {
		s.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(1))}
		s.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{Protocol: "tcp", TargetPort: 80, PublishedPort: 8080}}}
	})
	r.report(running(r.old))
	r.listens(r.old)
	r.passSecond()

	for _, happen := range events {
		happen(r)
		r.passSecond()
	}
	r.cancel()
	return r
}

// passSecond reads all that the leader sends within a second.
func (r *replacement) passSecond() {
	time.Sleep(time.Second)
	r.beats++
	r.send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{Sequence: r.beats}}})
	until(r.peer, "heartbeat", func(m *api.ManagerMessage) (any, bool) {
		for _, s := range m.GetTable().GetServices() {
			r.held[m.GetTable().Table] = s.Hold.GetPorts()
		}
		for _, e := range m.GetTable().GetEndpoints() {
			switch {
			case e.TaskId != r.next:
			case m.GetTable().Table == api.MeshTable:
				r.onMesh = e
			default:
				r.onNetwork = e
			}
		}
		for _, template := range m.GetAssignments().GetTemplates() {
			r.template = template
		}
		for _, a := range m.GetAssignments().GetSet() {
			if a.TaskId == r.next {
				r.assigned = a
			}
		}
		return nil, m.GetHeartbeat().GetSequence() == r.beats
	})
}

func (r *replacement) changeSpec(change func(*swarm.ServiceSpec)) {
	var spec swarm.ServiceSpec
	r.l.store.View(func(tx store.ReadTx) { spec = *tx.Service(id("web")).Spec })
	change(&spec)
	encoded, err := json.Marshal(spec)
	if err != nil {
		r.l.t.Fatal(err)
	}
	r.l.apply(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: id("web"), Name: "web", SpecJson: encoded}}})
}

func (r *replacement) listens(task string) {
	batch := &api.ListenerBatch{Tasks: []*api.TaskListeners{{TaskId: task, Ports: []uint32{80}}}}
	r.send(&api.AgentMessage{Kind: &api.AgentMessage_Listeners{Listeners: batch}})
}

func (r *replacement) creation() *api.Change {
	r.generation++
	r.next = api.TaskID(id("web"), 1, "", r.generation)
	item := &api.TaskCreate_Item{Slot: 1, NodeId: id("w1"), Generation: r.generation}
	return &api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: id("web"), Revision: 1, Items: []*api.TaskCreate_Item{item}}}}
}

func TestWhatAReplacementAwaitsAndHolds(t *testing.T) {
	end := func(task string, state api.TaskState) *api.Change {
		return &api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: id("w1"), State: uint32(state)}}}
	}
	create := func(r *replacement) { r.l.apply(r.creation()) }
	stop := func(r *replacement) {
		r.l.apply(&api.Change{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: []string{r.old}, Desired: uint32(api.TaskShutdown)}}})
	}
	stopped := func(r *replacement) { r.l.apply(end(r.old, api.TaskShutdown)) }
	oldCrashes := func(r *replacement) { r.l.apply(end(r.old, api.TaskFailed), r.creation()) }
	newCrashes := func(r *replacement) {
		crash := end(r.next, api.TaskFailed)
		r.l.apply(crash, r.creation())
	}
	listens := func(r *replacement) { r.listens(r.next) }
	ready := func(r *replacement) { r.report(running(r.next)) }
	timeout := func(r *replacement) {
		for range 30 {
			r.passSecond()
		}
	}
	rollback := func(r *replacement) {
		status := &api.UpdateStatus{ServiceId: id("web"), State: string(swarm.UpdateStateRollbackStarted)}
		r.l.apply(&api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: status}})
	}
	spec := func(change func(*swarm.ServiceSpec)) event { return func(r *replacement) { r.changeSpec(change) } }
	scale := func(replicas uint64) event {
		return spec(func(s *swarm.ServiceSpec) { s.Mode.Replicated = &swarm.ReplicatedService{Replicas: &replicas} })
	}
	member := spec(func(s *swarm.ServiceSpec) { s.Labels = map[string]string{memberset.Label: "db"} })
	holdTimeout := func(value string) event {
		return spec(func(s *swarm.ServiceSpec) { s.Labels = map[string]string{"skein.hold.timeout": value} })
	}
	dnsrr := spec(func(s *swarm.ServiceSpec) { s.EndpointSpec = &swarm.EndpointSpec{Mode: swarm.ResolutionModeDNSRR} })

	for _, tt := range []struct {
		name              string
		events            []event
		awaits, vip, mesh bool
	}{
		{name: "the old task still serves", events: []event{create}, awaits: true},
		{name: "the old task leaves rotation", events: []event{create, stop}, awaits: true, vip: true, mesh: true},
		{name: "the old task has ended", events: []event{create, stop, stopped}, awaits: true, vip: true, mesh: true},
		{name: "no hold is wanted", events: []event{holdTimeout("0s"), create, stop}, awaits: true},
		{name: "a short hold lasts", events: []event{holdTimeout("1500ms"), create, stop}, awaits: true, vip: true, mesh: true},
		{name: "a short hold is over", events: []event{holdTimeout("1500ms"), create, stop, stopped}, awaits: true},
		{name: "the new task listens", events: []event{create, stop, stopped, listens}, awaits: true, mesh: true},
		{name: "it listens while the old one drains", events: []event{create, stop, listens}, awaits: true, vip: true, mesh: true},
		{name: "the new task is ready", events: []event{create, stop, stopped, ready}, awaits: true},
		{name: "the new task crashes", events: []event{create, stop, stopped, newCrashes}, awaits: true},
		{name: "the new task never listens", events: []event{create, stop, stopped, timeout}, awaits: true},
		{name: "the old task never ends", events: []event{create, stop, timeout, listens}, awaits: true},
		{name: "a crash", events: []event{oldCrashes}},
		{name: "a rollback after a crash", events: []event{rollback, oldCrashes}, awaits: true},
		{name: "the successor comes late", events: []event{stop, stopped, create}, awaits: true, vip: true, mesh: true},
		{name: "down to zero", events: []event{scale(0), stop}},
		{name: "up from zero", events: []event{scale(0), stop, stopped, scale(1), create}},
		{name: "a member of a set", events: []event{member, create, stop}, awaits: true},
		{name: "dnsrr", events: []event{dnsrr, create, stop}, awaits: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				r := replay(l, tt.events)
				expect := func(what string, ports []uint32, want bool) {
					if slices.Contains(ports, 80) != want {
						l.t.Errorf("%s %v, want port 80: %v", what, ports, want)
					}
				}
				expect("the new task awaits", r.assigned.GetServiceListens(), tt.awaits)
				expect("the VIP holds", r.held[id("net")], tt.vip)
				expect("the mesh holds", r.held[api.MeshTable], tt.mesh)
			})
		})
	}
}
