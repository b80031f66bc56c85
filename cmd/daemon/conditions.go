package daemon

import "skein/agent/conditions"

func (d *daemon) newConditions() *conditions.Monitor {
	return conditions.New(d.log.With("component", "conditions"),
		conditions.Disk(d.cfg.StateDir),
		conditions.Memory(d.cfg.CgroupParent),
		d.supervisorCheck(),
	)
}
