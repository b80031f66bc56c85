package placement

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
	"skein/scheduler"
)

// LacksMemoryController reports whether a node cannot start tasks that have a memory limit.
func LacksMemoryController(n *scheduler.Node) bool {
	return slices.Contains(n.Plugins, scheduler.Plugin{Type: checkup.CgroupPluginType, Name: checkup.NoMemoryController})
}

// requirementsToStart is RequirementsOf, and the memory controller for tasks that have a memory limit.
//
// The orchestrator does not ask for the controller. If it did, adding a limit to a global service would end its task on such a node without
// a word. This way the new task waits, and says why.
func requirementsToStart(spec *swarm.ServiceSpec) (*scheduler.Requirements, error) {
	req, err := RequirementsOf(spec)
	if err != nil {
		return nil, err
	}
	if r := spec.TaskTemplate.Resources; r != nil && r.Limits != nil && r.Limits.MemoryBytes > 0 {
		req.Plugins = append(req.Plugins, scheduler.Plugin{Type: checkup.CgroupPluginType, Name: checkup.MemoryController})
	}
	return req, nil
}
