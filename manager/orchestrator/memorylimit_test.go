package orchestrator

import (
	"encoding/json"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/store"
)

// The task of a global service neither fails again and again on a node without the memory controller, nor is it left out in silence.
func TestGlobalTaskWaitsForTheMemoryController(t *testing.T) {
	sc := play(t, "node pi", "node server")
	sc.nodes["pi"].DescriptionJson, _ = json.Marshal(swarm.NodeDescription{
		Engine: swarm.EngineDescription{Plugins: []swarm.PluginDescription{{Type: checkup.CgroupPluginType, Name: checkup.NoMemoryController}}},
	})
	sc.play("node pi", "service free global")
	limited := *sc.specs["free"]
	limited.Name = "limited"
	limited.TaskTemplate.Resources = &swarm.ResourceRequirements{Limits: &swarm.Limit{MemoryBytes: 64 << 20}}
	if err := sc.putService("limited", &limited, nil); err != nil {
		t.Fatal(err)
	}
	sc.settle()
	sc.play("agents")
	waiting := sc.count("limited", func(t *store.Task) bool { return t.NodeID == "pi" && t.State < api.TaskAssigned })
	if free, limited := sc.count("free", running), sc.count("limited", running); free != 2 || limited != 1 || waiting != 1 {
		t.Errorf("%d tasks run without a limit, %d with one, and %d wait: want 2, 1 and 1", free, limited, waiting)
	}

	sc.nodes["pi"].DescriptionJson = nil
	sc.play("node pi", "agents")
	if got := sc.count("limited", running); got != 2 {
		t.Errorf("%d tasks run after the node got the controller, want 2", got)
	}
}
