package placement

import (
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// The managers are a, b and c, of which b leaves. No service has a task, as in a stopped app.
func TestPlanRemoval(t *testing.T) {
	const onManager = "node.role==manager"
	job := swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}
	for _, test := range []struct {
		name, constraint          string
		mode                      swarm.ServiceMode
		labels                    map[string]string
		dataOn, standbyOn, paused string
		// want has the suitable nodes as managers and as workers, and whether the service or copy is on b.
		want string
	}{
		{name: "no constraint"},
		{name: "data alone", dataOn: "c"},
		{name: "any manager", constraint: onManager, want: "{[a c] []} false"},
		{name: "not a worker", constraint: "node.role != worker", want: "{[a c] []} false"},
		{name: "a paused node takes no task", constraint: onManager, paused: "c", want: "{[a] []} false"},
		{name: "data on a manager", constraint: onManager, dataOn: "c", want: "{[c] []} false"},
		{name: "data on a paused manager", constraint: onManager, dataOn: "c", paused: "c", want: "{[c] []} false"},
		{name: "data that moves", constraint: onManager, dataOn: "b", want: "{[a c] []} true"},
		{name: "a constraint of its group", labels: map[string]string{store.LabelGroupConstraints: onManager}, want: "{[a c] []} false"},
		{name: "only the leaving node", constraint: "node.hostname==b", want: "{[] []} false"},
		{name: "no node now", constraint: "node.labels.gpu==yes"},
		{name: "global", constraint: onManager, mode: swarm.ServiceMode{Global: &swarm.GlobalService{}}, want: "{[a c] []} false"},
		{name: "scaled to zero", constraint: onManager, mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64)}}},
		{name: "a job", constraint: onManager, mode: job},
		{name: "a cron job", constraint: onManager, mode: job, labels: map[string]string{cronjob.LabelSchedule: "@daily"}, want: "{[a c] []} false"},
		{name: "a standby copy moves", dataOn: "a", standbyOn: "b", want: "standby {[a c] [a c]} true"},
		{name: "a standby copy ends", constraint: "node.hostname!=c", dataOn: "a", standbyOn: "b", want: "standby {[a] [a]} true"},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			for _, id := range []string{"a", "b", "c"} {
				node := &api.NodeRecord{Id: id, Hostname: id, Role: api.RoleManager, Availability: "active", Status: &api.NodeStatus{State: "ready"}}
				if id == test.paused {
					node.Availability = "pause"
				}
				w.do(&api.Change{Kind: &api.Change_PutNode{PutNode: node}})
			}

			spec := swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: test.labels}, Mode: test.mode}
			if spec.Mode == (swarm.ServiceMode{}) {
				spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(1))}
			}
			if test.constraint != "" {
				spec.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{test.constraint}}
			}
			if test.dataOn != "" {
				spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: "pg", Target: "/data"}}}
				data := volumes.Copy{Name: "pg", Kind: volume.Named, Node: test.dataOn, State: volume.Ready, Standby: test.standbyOn, Users: map[string][]uint64{"db": {1}}}
				w.do(store.Collection[volumes.Copy]("volumes").Put("pg/"+test.dataOn, data))
			}
			w.service("db", spec)

			got := ""
			err := w.st.View(func(tx store.ReadTx) {
				plan := PlanRemoval(tx, "b")
				for _, s := range plan.Services {
					got += fmt.Sprint(s.Nodes, s.OnLeavingNode)
				}
				for _, s := range plan.Standbys {
					got += fmt.Sprint("standby ", s.Nodes, s.OnLeavingNode)
				}
			})
			if err != nil || got != test.want {
				t.Errorf("got %q, %v; want %q", got, err, test.want)
			}
		})
	}
}
