package checkup

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"
)

// The memory controller is treated as a plugin of a node. The scheduler asks a node only for the types of plugins that it lists, so only a
// node without the controller lists this type, and nodes of older versions count as having it.
const (
	CgroupPluginType   = "Cgroup"
	MemoryController   = "memory"
	NoMemoryController = "no-memory"
	// MemoryPlugin is the name in the reason of a task that waits for such a node.
	MemoryPlugin = CgroupPluginType + " " + MemoryController
)

// EnableMemoryController says how to get that controller.
const EnableMemoryController = "add cgroup_enable=memory to the kernel's command line (on Raspberry Pi OS in /boot/firmware/cmdline.txt) and reboot"

// LimitsMemory reports whether a node can run tasks that have a memory limit.
func LimitsMemory(n swarm.Node) bool {
	return !slices.Contains(n.Description.Engine.Plugins, swarm.PluginDescription{Type: CgroupPluginType, Name: NoMemoryController})
}
