package disks_test

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes/disks"
)

// view has the nodes a and b, each with a driver, and the tasks that a test adds.
type view struct {
	store.ReadTx
	down     string
	removed  string
	docs     map[string]*api.Document
	services map[string]*store.Service
	tasks    map[string]*store.Task
}

func newView(list ...disks.Disk) *view {
	v := &view{docs: map[string]*api.Document{}, services: map[string]*store.Service{}, tasks: map[string]*store.Task{}}
	for _, node := range []string{"a", "b"} {
		v.tasks["driver-"+node] = &store.Task{NodeID: node, State: api.TaskRunning}
		v.apply(disks.Plugins.Put("d/"+node+"/s", disks.Plugin{Task: "driver-" + node, Node: node, OnNode: &disks.OnNode{Topology: map[string]string{"zone": node}}}))
	}
	for _, d := range list {
		v.apply(disks.Disks.Put(d.Name, d))
	}
	return v
}

func (v *view) apply(changes ...*api.Change) {
	for _, c := range changes {
		if d := c.GetPutDocument(); d != nil {
			d.Meta, v.docs[d.Id] = &api.Meta{Version: 1}, d
		}
	}
}

func (v *view) Document(id string) *api.Document         { return v.docs[id] }
func (v *view) Task(id string) *store.Task               { return v.tasks[id] }
func (v *view) Service(id string) *store.Service         { return v.services[id] }
func (v *view) ServiceByName(name string) *store.Service { return v.services[name] }

func (v *view) Services() []*store.Service { return slices.Collect(maps.Values(v.services)) }
func (v *view) Nodes() []*store.Node       { return []*store.Node{v.Node("a"), v.Node("b")} }

func (v *view) Node(id string) *store.Node {
	if id == v.removed {
		return nil
	}
	return &store.Node{Id: id, Hostname: id, Availability: "active", Status: &api.NodeStatus{State: map[bool]string{false: "ready", true: "down"}[id == v.down]}}
}

func (v *view) EachDocument(prefix string, f func(*api.Document) bool) {
	for _, id := range slices.Sorted(maps.Keys(v.docs)) {
		if strings.HasPrefix(id, prefix) && !f(v.docs[id]) {
			return
		}
	}
}

// task adds one of a service of its own. "a:ro" is a reader on node a.
func (v *view) task(name, where, source string) *store.Task {
	node, mode, _ := strings.Cut(where, ":")
	spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeCluster, Source: source, ReadOnly: mode == "ro"}}}}}
	v.services[name] = &store.Service{ServiceRecord: &api.ServiceRecord{Id: name, Name: name}, Spec: spec, Revs: map[uint64]*swarm.ServiceSpec{0: spec}}
	v.tasks[name] = &store.Task{ID: name, ServiceID: name, Slot: 1, NodeID: node, State: api.TaskAssigned, Desired: api.TaskRunning}
	return v.tasks[name]
}

// admitted reports whether a task is let have its volume.
func (v *view) admitted(t *store.Task) bool {
	v.apply(disks.Use(v, t, true, nil, func(*disks.Disk) string { return "" }).Changes...)
	d := disks.Disks.Get(v, "v").Value
	return d.On(t.NodeID) != nil && slices.Contains(d.On(t.NodeID).Live(v), t)
}

func disk(t *testing.T, name, spec string) disks.Disk {
	d := disks.Disk{CreateRequest: docker.CreateRequest{Name: name, Driver: "d"}, Info: &docker.Info{}}
	if err := errors.Join(json.Unmarshal([]byte(spec), &d.ClusterVolumeSpec), volume.Complete(&d.CreateRequest)); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestSharing(t *testing.T) {
	for row, want := range map[string]bool{
		"single none a a": false, "single none a:ro a:ro": false, "multi none a b": false,
		"single all a a": true, "single all a b": false, "multi all a b": true,
		"single onewriter a a": false, "single onewriter a a:ro": true, "single onewriter a b:ro": false,
		"multi onewriter a b": false, "multi onewriter a b:ro": true, "multi onewriter a:ro b": true,
		"multi readonly a:ro b:ro": true, "multi readonly a:ro b": false,
		// The first task has been given up on a node that is down, and may run on there.
		"single all a b lost": false, "multi none a b lost": false, "multi onewriter a b lost": false, "multi onewriter a b:ro lost": true, "multi all a b lost": true,
	} {
		f := strings.Fields(row)
		v := newView(disk(t, "v", `{"AccessMode": {"Scope": "`+f[0]+`", "Sharing": "`+f[1]+`"}}`))
		first := v.task("first", f[2], "v")
		if !v.admitted(first) {
			t.Errorf("%s: the first task is refused", row)
		}
		if len(f) > 4 {
			v.down, first.State = "a", api.TaskOrphaned
		}
		if got := v.admitted(v.task("second", f[3], "v")); got != want {
			t.Errorf("%s: the second task is admitted: %v", row, got)
		}
	}
}

func TestPlace(t *testing.T) {
	inB, nowhere, free := disk(t, "in-b", "{}"), disk(t, "nowhere", "{}"), disk(t, "v", `{"AccessMode": {"Sharing": "all"}}`)
	inB.Info.AccessibleTopology = []docker.Topology{{Segments: map[string]string{"zone": "b"}}}
	nowhere.Info.AccessibleTopology = []docker.Topology{{Segments: map[string]string{"zone": "c"}}}
	v := newView(inB, nowhere, free, disk(t, "paused", `{"Availability": "pause"}`))
	check := func(source, want string) {
		t.Helper()
		p := disks.PlaceOf(v, v.task("new", "", source))
		if got := strings.Join(p.Nodes, " "); got != want && (got != "" || !strings.Contains(p.Wait.Why, want)) {
			t.Errorf("%s: %+v, want %q", source, p, want)
		}
	}
	check("v", "a b")
	check("in-b", "b")
	check("nowhere", "runs on no node that reaches")
	check("paused", "availability pause")
	check("typo", "there is no cluster volume typo")
	v.admitted(v.task("first", "b", "v"))
	check("v", "b")
	v.down = "b"
	check("v", "a")
}

func TestChoose(t *testing.T) {
	of := func(name, service string, slot uint64) disks.Disk {
		d := disk(t, name, `{"Group": "g"}`)
		if service != "" {
			d.Slots = []disks.Slot{{Service: service, Number: slot}}
		}
		return d
	}
	all := []disks.Disk{of("taken", "other", 1), of("left", "gone", 2), of("new", "", 0), of("renamed", "gone", 1)}
	for i, want := range []string{"", "left", "new", "renamed"} {
		v := newView(all[:i+1]...)
		v.task("other", "a", "group:g")
		if got := disks.Choose(v, disks.Disks.List(v, ""), disks.Wants(v, v.task("db", "", "group:g"))[0]); got != want {
			t.Errorf("of %d volumes: got %q, want %q", i+1, got, want)
		}
	}
}
