package stack

import (
	"fmt"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

// addDependencies leaves out optional services that no profile enables, and providers.
func (c *converter) addDependencies() {
	conditions := map[string]string{}
	for key, d := range c.DependsOn {
		if other, ok := c.project.Services[key]; ok && other.Provider == nil {
			conditions[key] = d.Condition
		}
	}
	if len(conditions) > 0 {
		c.stack.dependsOn[c.Name] = conditions
	}
}

// makeJobs gives the mode of a job to services whose end others wait for.
func (c *cluster) makeJobs(s *Stack) {
	deployed := c.deployed(s.Name)
	for waiter, conditions := range s.dependsOn {
		for key, condition := range conditions {
			spec := s.Services[key]
			if condition != project.Completed || spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil || spec.Labels[project.LabelHook] != "" {
				continue
			}
			if have, ok := deployed[spec.Name]; spec.Mode.Global != nil || ok && have.Spec.Mode.ReplicatedJob == nil {
				s.misread(s.waitForNoJob(waiter, key))
				delete(conditions, key)
				continue
			}
			n := spec.Mode.Replicated.Replicas
			spec.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{MaxConcurrent: n, TotalCompletions: n}}
			if spec.UpdateConfig != nil || spec.RollbackConfig != nil {
				s.ignore("update_config and rollback_config: the service is a job, since "+waiter+" waits for its end", "services", key, "deploy")
				spec.UpdateConfig, spec.RollbackConfig = nil, nil
			}
			if spec.TaskTemplate.RestartPolicy == nil {
				spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone}
			}
		}
	}
}

// waitForNoJob is the wait for the end of a service that cannot become a job. The waiter would start before a migration has run.
func (s *Stack) waitForNoJob(waiterKey, awaitedKey string) misreadKey {
	waiter := s.Services[waiterKey]
	awaited := s.Services[awaitedKey]

	fix := fmt.Sprintf(`remove it with "skein service rm %s", and deploy again`, awaited.Name)
	if awaited.Mode.Global != nil {
		fix = "give it the mode global-job"
	}

	return misreadKey{
		path:  []string{"services", waiterKey, "depends_on", awaitedKey},
		code:  project.RiskWaitForNoJob,
		name:  waiter.Name + ".depends_on",
		cause: fmt.Sprintf("service %s would not wait for the end of %s, which is no job", waiter.Name, awaited.Name),
		fix:   fix,
	}
}
