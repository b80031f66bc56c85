package proxy

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/agent"
	"skein/manager/api"
	"skein/manager/api/route"
)

// built is a builder with its latest table.
type built struct {
	*builder
	table *table
}

func build(tables agent.Tables) *built {
	b := &built{builder: newBuilder(slog.New(slog.DiscardHandler)), table: &table{}}
	b.follow(tables)
	return b
}

func (b *built) follow(tables agent.Tables) (departures []departure) {
	b.table, departures = b.apply(b.table, tables)
	return departures
}

// describe lists all that decides where a request goes, and what the builder keeps.
func (b *built) describe() string {
	lines := []string{fmt.Sprint("census ", b.census), fmt.Sprint("hosts ", len(b.table.hosts), " services ", len(b.table.services))}
	for id, set := range b.tasks {
		lines = append(lines, fmt.Sprint("tasks of ", id, slices.Sorted(maps.Keys(set.byID))))
	}
	for host, targets := range b.table.hosts {
		for rank, to := range targets {
			line := fmt.Sprintf("%s %d %s %p drains=%v", host, rank, to.Path, to.service.record, to.service.drains.Load())
			ready := to.rotation.Load()
			for _, list := range [][]*backend{ready.rest.backends, ready.rest.near, ready.canary.backends, ready.canary.near} {
				line += " |"
				for _, one := range list {
					line += fmt.Sprintln("", one.task, one.host, one.revision, one.timeout, one.retired.Load(), one.drain.HasBegun())
				}
			}
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (b *built) inRotation() map[backendKey]*backend {
	all := map[backendKey]*backend{}
	for _, s := range b.table.services {
		for _, to := range s.targets {
			ready := to.rotation.Load()
			for _, one := range slices.Concat(ready.rest.backends, ready.canary.backends) {
				all[one.backendKey] = one
			}
		}
	}
	return all
}

func serviceRecord(id string, s route.Service) *api.ServiceEndpoint {
	text, _ := json.Marshal(s)
	return &api.ServiceEndpoint{ServiceId: id, RoutesJson: text}
}

func randomService(r *rand.Rand, id string) *api.ServiceEndpoint {
	if r.IntN(6) == 0 {
		return &api.ServiceEndpoint{ServiceId: id, RoutesJson: oneOf(r, nil, []byte("{"))}
	}
	s := route.Service{Created: r.Int64N(2), StreamGrace: oneOf(r, 0, time.Hour), Split: oneOf(r, nil, &route.Split{Revisions: []uint64{r.Uint64N(2)}})}
	for _, path := range []string{"/", "/api"}[:oneOf(r, 1, 2, 2, 2)] {
		s.Routes = append(s.Routes, route.Route{Host: oneOf(r, "a.test", "b.test", "*.test"), Path: path, Timeout: oneOf(r, 0, 0, time.Minute)})
	}
	return serviceRecord(id, s)
}

func changeAtRandom(r *rand.Rand, tables *agent.Tables) {
	mesh := &tables.Mesh
	serviceID := oneOf(r, "web", "web", "api", route.PageID)
	taskID := fmt.Sprint(serviceID, r.IntN(6))
	node := r.Uint32N(4)
	state := oneOf(r, stateReady, stateReady, stateReady, stateDraining, "starting", "lost")
	switch kind := r.IntN(30); {
	case kind == 0:
		tables.NodeIndex = node
	case kind == 1:
		mesh.Nodes = mesh.Nodes.Without(node)
	case kind == 2:
		mesh.Services = mesh.Services.Without(serviceID)
	case kind < 6:
		mesh.Nodes = mesh.Nodes.With(node, &api.NodeEndpoint{Index: node, Site: oneOf(r, "", "east", "east", "west")})
	case kind < 10:
		mesh.Services = mesh.Services.With(serviceID, randomService(r, serviceID))
	case kind < 13:
		mesh.Endpoints = mesh.Endpoints.Without(taskID)
	case kind < 25 && mesh.Endpoints.Get(taskID) != nil:
		e := proto.CloneOf(mesh.Endpoints.Get(taskID))
		e.State = state
		mesh.Endpoints = mesh.Endpoints.With(taskID, e)
	default:
		mesh.Endpoints = mesh.Endpoints.With(taskID, &api.TaskEndpoint{
			TaskId: taskID, ServiceId: serviceID, NodeIndex: node, State: state, Revision: r.Uint64N(2),
			Addr4: oneOf(r, "127.0.0.1", "127.0.0.1", "127.0.0.2", ""), RoutePorts: oneOf(r, []uint32{80}, []uint32{80, 80}, []uint32{80, 81}),
		})
	}
}

func TestChangesEqualARebuild(t *testing.T) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		var tables agent.Tables
		lasting := build(tables)
		for step := range 200 {
			for range 1 + r.IntN(4) {
				changeAtRandom(r, &tables)
			}
			before := lasting.inRotation()
			departures := lasting.follow(tables)
			if got, want := lasting.describe(), build(tables).describe(); got != want {
				t.Fatalf("seed %d, step %d: got\n%s\nwant\n%s", seed, step, got, want)
			}
			after := lasting.inRotation()
			for key, b := range before {
				departed := slices.Contains(departures, departure{b, tables.Mesh.Endpoints.Get(key.task).GetState()})
				if after[key] == nil && (!departed || !b.retired.Load()) {
					t.Fatalf("seed %d, step %d: %s has left rotation and keeps its connections", seed, step, key.task)
				}
				if after[key] != nil && (departed || after[key] != b) {
					t.Fatalf("seed %d, step %d: %s stays in rotation and loses its connections", seed, step, key.task)
				}
			}
		}
	}
}

// toggleBeside returns a function that adds a task to a small service and removes it again, beside services of ten tasks each.
func toggleBeside(others int) func() {
	var without agent.Tables
	add := func(tables *agent.Tables, task int) {
		e := &api.TaskEndpoint{TaskId: fmt.Sprint(task), ServiceId: fmt.Sprint(task / 10), State: stateReady, Addr4: "127.0.0.1", RoutePorts: []uint32{80}}
		tables.Mesh.Endpoints = tables.Mesh.Endpoints.With(e.TaskId, e)
	}
	for i := range others/10 + 1 {
		id := fmt.Sprint(i)
		without.Mesh.Services = without.Mesh.Services.With(id, serviceRecord(id, route.Service{Routes: []route.Route{{Host: id + ".test", Path: "/"}}}))
	}
	for task := range others + 1 {
		add(&without, task)
	}
	with := without
	add(&with, others+1)
	b := build(without)
	return func() {
		b.follow(with)
		b.follow(without)
	}
}

func TestOneTaskAllocatesNoMoreBesideMany(t *testing.T) {
	few, many := testing.AllocsPerRun(100, toggleBeside(20)), testing.AllocsPerRun(100, toggleBeside(2000))
	if many > 1.2*few {
		t.Errorf("%v allocations beside 2,000 tasks, %v beside 20", many, few)
	}
}

func BenchmarkOneTask(b *testing.B) {
	for _, others := range []int{20, 2000} {
		b.Run(fmt.Sprint(others), func(b *testing.B) {
			toggle := toggleBeside(others)
			for b.Loop() {
				toggle()
			}
		})
	}
}
