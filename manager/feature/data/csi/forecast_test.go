package csi_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/feature/data/csi"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/volumes/disks"
)

func TestForecastCreatesDeclaredVolumes(t *testing.T) {
	state, _ := storetest.New()
	storetest.Commit(t, state, &api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
		Id: "c", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20, FeatureLevel: api.FeatureLevel,
	}}})
	nodes := []string{"a", "b"}
	for _, id := range nodes {
		node := &api.NodeRecord{Id: id, Hostname: id, Availability: "active", FeatureLevel: api.FeatureLevel, Status: &api.NodeStatus{State: "ready"}}
		storetest.Commit(t, state, &api.Change{Kind: &api.Change_PutNode{PutNode: node}})
	}
	cluster, err := forecast.Copy(state, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	deploy := func(spec swarm.ServiceSpec) (tasks []*store.Task) {
		text, _ := json.Marshal(spec) // it has no odd types
		storetest.Commit(t, cluster.Store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: spec.Name, Name: spec.Name, SpecJson: text}}})
		if err := cluster.Settle(t.Context(), []string{spec.Name}); err != nil {
			t.Fatal(err)
		}
		cluster.View(func(tx store.ReadTx) { tasks = tx.TasksByService(spec.Name) })
		return tasks
	}
	driver := swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: "driver"},
		Mode:         swarm.ServiceMode{Global: &swarm.GlobalService{}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "i"}},
	}
	for _, task := range deploy(driver) {
		plugin := disks.Plugin{Task: task.ID, Node: task.NodeID, OnNode: &disks.OnNode{Topology: map[string]string{"zone": task.NodeID}}}
		storetest.Commit(t, cluster.Store, disks.Plugins.Put("d/"+task.NodeID+"/driver", plugin))
	}

	for _, node := range nodes {
		name := "db-" + node
		tasks := deploy(swarm.ServiceSpec{
			Annotations: swarm.Annotations{Name: name, Labels: map[string]string{volume.LabelDeclared + "." + name + ".spec": `{"Driver": "d"}`}},
			Mode:        swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(1))}},
			TaskTemplate: swarm.TaskSpec{
				ContainerSpec: &swarm.ContainerSpec{Image: "i", Mounts: []mount.Mount{{Type: mount.TypeCluster, Source: name, Target: "/data"}}},
				Placement:     &swarm.Placement{Constraints: []string{"node.hostname==" + node}},
			},
		})
		if len(tasks) != 1 || tasks[0].NodeID != node {
			t.Errorf("%s has the tasks %+v, want one on node %s", name, tasks, node)
		}
		cluster.View(func(tx store.ReadTx) {
			if planned := csi.Planned(tx, []*store.Service{tx.Service(name)}); len(planned) != 1 || planned[0].Effect != volume.CreatedEmpty {
				t.Errorf("the plan for %s is %+v, want a volume that is created empty", name, planned)
			}
		})
	}
}
