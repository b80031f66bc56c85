package stack

import "slices"

// noteWrittenConfigs records what a spec cannot tell, since Skein adds both configs to that of a routed service.
func (c *converter) noteWrittenConfigs() {
	if c.Deploy.UpdateConfig != nil {
		c.stack.withUpdateConfig = append(c.stack.withUpdateConfig, c.Name)
	}
	if c.Deploy.RollbackConfig != nil {
		c.stack.withRollbackConfig = append(c.stack.withRollbackConfig, c.Name)
	}
}

// WrittenConfigs reports whether the files give a service, named as in the cluster, an update_config and a rollback_config.
func (d *Deployment) WrittenConfigs(service string) (update, rollback bool) {
	for key, spec := range d.stack.Services {
		if spec.Name == service {
			return slices.Contains(d.stack.withUpdateConfig, key), slices.Contains(d.stack.withRollbackConfig, key)
		}
	}
	return false, false
}
