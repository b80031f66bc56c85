package daemon

import "skein/agent/conditions"

func (d *daemon) newConditions() *conditions.Monitor {
	return conditions.New(d.log.With("component", "conditions"),
		conditions.Disk(d.cfg.StateDir),
		conditions.Memory(d.cfg.CgroupParent),
		d.supervisorCheck(),
	)
}

func (d *daemon) availableMemory() (available, total int64) {
	return conditions.AvailableMemory(d.cfg.CgroupParent)
}

// totalMemory is the machine's, or the limit of the node's cgroup.
func (d *daemon) totalMemory() int64 {
	_, total := conditions.AvailableMemory(d.cfg.CgroupParent)
	return total
}

func (d *daemon) memoryGroup() string { return conditions.MemoryGroup(d.cfg.CgroupParent) }
