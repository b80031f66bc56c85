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
		o, err := q.authorizeTarget(kind, api.UserDeploy)
		if err != nil {
			return err
		}
		stored, err := q.storedStack(o.stack, "")
		if err != nil {
			return err
		}
		if err := q.protectedContent(stored)[o.id]; err != nil {
			return fmt.Errorf("%s %s is in use: %w", kind, o.name, err)
		}
		return nil
	}
}

// protectedContent returns the secrets and configs whose content the user may not change, by id and with the reason. A service
// may run that content as a script, so the user must be able to deploy every service that mounts it.
func (q *request) protectedContent(stored project.Stored) map[string]error {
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
