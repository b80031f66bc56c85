package stack

import (
	"fmt"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/specdefault"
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

// makeJobs gives the mode of a job to new services whose end others wait for.
func (c *cluster) makeJobs(s *Stack) {
	deployed := c.deployed(s.Name)
	for waiter, conditions := range s.dependsOn {
		for key, condition := range conditions {
			spec := s.Services[key]
			if condition != project.Completed || spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil || spec.Labels[project.LabelHook] != "" {
				continue
			}

			have, isDeployed := deployed[spec.Name]
			keepsMode := isDeployed && have.Spec.Mode.ReplicatedJob == nil
			if spec.Mode.Global != nil || keepsMode && !mayEnd(spec, &have.Spec) {
				s.misread(s.waitForNoJob(waiter, key))
				delete(conditions, key)
				continue
			}

			// The managers wait for the end of such a service as for a job's. To make it anew as a job would run it again, lose its
			// anonymous volumes, and leave a rollback no way back.
			if keepsMode {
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

// mayEnd reports whether a deployed service is left alone after an exit with 0. If its file names no restart policy, the deployed one
// tells: the managers let a service that could end go on doing so when others wait for it.
func mayEnd(wanted, deployed *swarm.ServiceSpec) bool {
	decisive := wanted
	if wanted.TaskTemplate.RestartPolicy == nil {
		decisive = deployed
	}
	return specdefault.RestartPolicyOf(decisive).Condition != swarm.RestartPolicyConditionAny
}

// waitForNoJob is the wait for the end of a service that neither ends, nor can become a job.
// The waiter would start before a migration has run.
func (s *Stack) waitForNoJob(waiterKey, awaitedKey string) misreadKey {
	waiter := s.Services[waiterKey]
	awaited := s.Services[awaitedKey]

	fix := `give it restart: "no"`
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
