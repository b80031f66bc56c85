package access

import (
	"fmt"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
)

// changeContent allows another version of a secret or config.
func changeContent(kind string) func(*request) error {
	return func(q *request) error {
		o, err := q.target(kind, api.UserDeploy)
		if err != nil {
			return err
		}
		stored, err := q.storedStack(o.stack, "")
		if err != nil {
			return err
		}
		if err := q.protected(stored)[o.id]; err != nil {
			return fmt.Errorf("%s %s is in use: %w", kind, o.name, err)
		}
		return nil
	}
}

// protected returns, by id, why the user may not change the content of secrets and configs. A service may run it as a script, so the user
// must be able to deploy every service that has it.
func (q *request) protected(stored project.Stored) map[string]error {
	refusals := map[string]error{}
	for _, spec := range slices.Concat(stored.Specs, stored.Outside) {
		cs, stack := spec.TaskTemplate.ContainerSpec, spec.Labels[api.StackLabel]
		if cs == nil || len(cs.Secrets)+len(cs.Configs) == 0 {
			continue
		}
		err := q.denied("change what a service outside the user's stacks reads")
		if q.user.MayDeploy(stack) {
			err = q.checkStored(&spec, stack)
		}
		if err == nil {
			continue
		}
		for _, s := range cs.Secrets {
			refusals[s.SecretID] = err
		}
		for _, c := range cs.Configs {
			refusals[c.ConfigID] = err
		}
	}
	return refusals
}
