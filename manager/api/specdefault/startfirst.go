package specdefault

import "github.com/moby/moby/api/types/swarm"

// PreferStartFirst makes the updates and rollbacks of a spec start-first, unless it names an order for them.
func PreferStartFirst(spec *swarm.ServiceSpec) {
	for _, config := range []**swarm.UpdateConfig{&spec.UpdateConfig, &spec.RollbackConfig} {
		if *config == nil {
			*config = &swarm.UpdateConfig{Parallelism: defaultParallelism}
		}
		if (*config).Order == "" {
			(*config).Order = swarm.UpdateOrderStartFirst
		}
	}
}
