package orchestrator

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/store"
)

// view is a cluster with one service, of which task 1 is asked for.
type view struct {
	store.ReadTx
	nodes   []*store.Node
	labels  map[string]string // of the cluster
	service *store.Service
}

func (v view) Nodes() []*store.Node          { return v.nodes }
func (v view) Service(string) *store.Service { return v.service }
func (v view) Cluster() *store.Cluster {
	b, err := json.Marshal(swarm.Spec{Annotations: swarm.Annotations{Labels: v.labels}})
	if err != nil {
		panic(err)
	}
	return &store.Cluster{SpecJson: b}
}

func (v view) Node(id string) *store.Node {
	for _, n := range v.nodes {
		if n.Id == id {
			return n
		}
	}
	return nil
}

func machine(id, role, state string) *store.Node {
	return &store.Node{Id: id, Hostname: id, Role: role, Availability: "active", Status: &api.NodeStatus{State: state}}
}

func cluster() view {
	two := uint64(2)
	spec := &swarm.ServiceSpec{Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &two}}}
	return view{nodes: []*store.Node{machine("m", "manager", "ready"), machine("w1", "worker", "ready"), machine("w2", "worker", "ready")},
		service: &store.Service{Spec: spec, Revs: map[uint64]*swarm.ServiceSpec{1: spec}}}
}

// defaultGrace is added to the time, since a task is not replaced before it is over.
const defaultGrace = 10 * time.Second

func TestEndAfter(t *testing.T) {
	constrained := func(by string) func(*view) {
		return func(v *view) { v.service.Spec.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{by}} }
	}
	label := func(name, value string) map[string]string { return map[string]string{name: value} }
	for name, c := range map[string]struct {
		change func(*view)
		task   store.Task
		want   time.Duration
	}{
		"a replica of a worker": {want: defaultEndAfter + defaultGrace},
		"a global task":         {task: store.Task{NodeID: "w1"}},
		"the only manager's":    {task: store.Task{NodeID: "m", Slot: 1}},
		"of three managers one's": {task: store.Task{NodeID: "m", Slot: 1}, want: defaultEndAfter + defaultGrace, change: func(v *view) {
			v.nodes = append(v.nodes, machine("m2", "manager", "ready"), machine("m3", "manager", "ready"))
		}},
		"of two managers that are left": {task: store.Task{NodeID: "m", Slot: 1}, change: func(v *view) {
			v.nodes = append(v.nodes, machine("m2", "manager", "ready"), machine("m3", "manager", "down"))
		}},
		"the only node's": {change: func(v *view) { v.nodes = v.nodes[1:2] }},
		"the only node's that is ready": {change: func(v *view) {
			v.nodes[0], v.nodes[2] = machine("m", "manager", "down"), machine("w2", "worker", "down")
		}},
		"bound to its node":  {change: constrained("node.hostname==w1")},
		"bound to two nodes": {change: constrained("node.role==worker"), want: defaultEndAfter + defaultGrace},
		"one on each of all nodes": {change: func(v *view) {
			constrained("node.role==worker")(v)
			v.service.Spec.TaskTemplate.Placement.MaxReplicas = 1
		}},
		"one on each, and a node is free": {change: func(v *view) { v.service.Spec.TaskTemplate.Placement = &swarm.Placement{MaxReplicas: 1} }, want: defaultEndAfter + defaultGrace},
		"a node's port on each of all": {change: func(v *view) {
			constrained("node.role==worker")(v)
			v.service.Spec.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{PublishMode: "host", PublishedPort: 80, TargetPort: 80}}}
		}},
		"more memory than any node has": {change: func(v *view) {
			v.service.Spec.TaskTemplate.Resources = &swarm.ResourceRequirements{Reservations: &swarm.Resources{MemoryBytes: 1 << 30}}
		}},
		"never replaced": {change: func(v *view) { v.service.Spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: "none"} }},
		"set by the service": {want: time.Minute + defaultGrace, change: func(v *view) {
			v.service.Spec.Labels, v.nodes[1].Labels, v.labels = label(setting.EndAfter.Name, "1m"), label(setting.EndAfter.Name, "2m"), label(setting.EndAfter.Name, "3m")
		}},
		"set by the node": {want: 2*time.Minute + defaultGrace, change: func(v *view) {
			v.nodes[1].Labels, v.labels = label(setting.EndAfter.Name, "2m"), label(setting.EndAfter.Name, "3m")
		}},
		"set by the cluster":  {want: 3*time.Minute + defaultGrace, change: func(v *view) { v.labels = label(setting.EndAfter.Name, "3m") }},
		"off for the cluster": {change: func(v *view) { v.labels = label(setting.EndAfter.Name, "off") }},
		"off, but not for the service": {want: time.Minute + defaultGrace, change: func(v *view) {
			v.service.Spec.Labels, v.labels = label(setting.EndAfter.Name, "1m"), label(setting.EndAfter.Name, "off")
		}},
		"replaced late":                   {want: defaultEndAfter + 2*time.Hour, change: func(v *view) { v.labels = label("skein.node.down-grace", "2h") }},
		"replaced at once":                {want: defaultEndAfter, change: func(v *view) { v.labels = label("skein.node.down-grace", "0s") }},
		"of a revision that nobody knows": {task: store.Task{NodeID: "w1", Slot: 1, Revision: 7}},
	} {
		v := cluster()
		if c.change != nil {
			c.change(&v)
		}
		if c.task.NodeID == "" {
			c.task = store.Task{NodeID: "w1", Slot: 1}
		}
		if c.task.Revision == 0 {
			c.task.Revision = 1
		}
		r := NewEndRules()
		if got := r.EndAfter(v, &c.task); got != 0 {
			t.Errorf("%s: %v before anything is known", name, got)
		}
		r.Refresh(v)
		if got := r.EndAfter(v, &c.task); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// TestRefresh: only what may change an answer is told.
func TestRefresh(t *testing.T) {
	v, task := cluster(), &store.Task{NodeID: "w1", Slot: 1, Revision: 1}
	r := NewEndRules()
	r.Refresh(v)
	r.EndAfter(v, task)
	for _, c := range []struct {
		what    string
		change  func()
		changed bool
		want    time.Duration
	}{
		{"nothing", func() {}, false, defaultEndAfter + defaultGrace},
		{"a node goes, one is left beside", func() { v.nodes[2] = machine("w2", "worker", "down") }, false, defaultEndAfter + defaultGrace},
		{"the other goes, too", func() { v.nodes[0] = machine("m", "manager", "down") }, true, 0},
		{"a node joins", func() { v.nodes = append(v.nodes, machine("w3", "worker", "ready")) }, true, defaultEndAfter + defaultGrace},
		{"a label of the service", func() {
			spec := *v.service.Spec
			spec.Labels = map[string]string{setting.EndAfter.Name: "1m"}
			v.service = &store.Service{Spec: &spec, Revs: v.service.Revs}
		}, true, time.Minute + defaultGrace},
		{"the service goes", func() { v.service = nil }, true, 0},
	} {
		c.change()
		if got := r.Refresh(v); got != c.changed {
			t.Errorf("%s: changed %v", c.what, got)
		}
		if got := r.EndAfter(v, task); got != c.want {
			t.Errorf("%s: %v, want %v", c.what, got, c.want)
		}
	}
}
