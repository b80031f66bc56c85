package control

import (
	"cmp"
	"errors"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/setting"
)

// Check finds the specs that no cluster would take, so that a client can check a whole stack before it changes anything. It alters them.
func Check(c project.Check) project.Refusals {
	refused := project.Refusals{Services: map[string]string{}, Networks: map[string]string{}, Labels: map[string]string{}}
	for key, spec := range c.Services {
		if err := checkService(cmp.Or(spec, &swarm.ServiceSpec{})); err != nil {
			refused.Services[key] = err.Error()
			if wrong, ok := errors.AsType[*setting.Error](err); ok {
				refused.Labels[key] = wrong.Label
			}
		}
	}
	for key, req := range c.Networks {
		if _, err := networkRecord(cmp.Or(req, &network.CreateRequest{})); err != nil {
			refused.Networks[key] = err.Error()
		}
	}
	return refused
}

// checkService makes up the ids that secrets and configs do not have yet.
func checkService(spec *swarm.ServiceSpec) error {
	c := cmp.Or(spec.TaskTemplate.ContainerSpec, &swarm.ContainerSpec{})
	for _, r := range c.Secrets {
		if r != nil {
			r.SecretID = api.NewID()
		}
	}
	for _, r := range c.Configs {
		if r != nil {
			r.ConfigID = api.NewID()
		}
	}
	return validateService(spec)
}
