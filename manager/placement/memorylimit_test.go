package placement

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
)

func TestMemoryLimitNeedsTheController(t *testing.T) {
	w := newWorld(t)
	description, _ := json.Marshal(swarm.NodeDescription{
		Resources: swarm.Resources{MemoryBytes: 1 << 30},
		Engine:    swarm.EngineDescription{Plugins: []swarm.PluginDescription{{Type: checkup.CgroupPluginType, Name: checkup.NoMemoryController}}},
	})
	w.do(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
		Id: "pi", Hostname: "pi", Availability: "active", DescriptionJson: description, Status: &api.NodeStatus{State: "ready"}}}})
	start := func(service string, resources swarm.ResourceRequirements) {
		w.service(service, swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{Resources: &resources}})
		w.tasks(service, 2)
		w.settle()
	}
	limited := swarm.ResourceRequirements{Limits: &swarm.Limit{MemoryBytes: 64 << 20}}

	start("reserving", swarm.ResourceRequirements{Limits: &swarm.Limit{NanoCPUs: 1e9}, Reservations: &swarm.Resources{MemoryBytes: 64 << 20}})
	w.want("reserving", "pi | pi")
	start("limited", limited)
	if got := w.show("limited"); strings.Count(got, "cgroup_enable=memory") != 2 {
		t.Errorf("both tasks should wait, and name the kernel's option: %s", got)
	}
	w.node("server", 1024, "active")
	w.settle()
	w.want("limited", "server | server")

	w.node("pi", 1024, "active") // rebooted with the controller
	w.node("server", 1024, "pause")
	start("later", limited)
	w.want("later", "pi | pi")
}
