package control

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/redact"
)

// validateTemplates fills in what swarm allows to be a template with the values of a task that is not there: what fails here would fail on
// every node.
func validateTemplates(a at, spec *swarm.ServiceSpec) error {
	c, values := spec.TaskTemplate.ContainerSpec, (&api.TemplateTask{Slot: 1, ServiceLabels: spec.Labels}).Values()
	total := 0
	check := func(a at, text string) error {
		expanded, err := api.ExpandTemplate(text, values, nil)
		total += len(expanded)
		switch {
		case total > api.MaxExpandedSpec:
			return a.bad(text, "the templates of the service become longer than %d bytes together", api.MaxExpandedSpec)
		case err != nil && redact.Field(a.path, text) != text: // the cause would quote a part of the credential
			return a.bad(text, `invalid template: if its {{ is meant as text, write {{"{{"}}`)
		case err != nil:
			return a.bad(text, "invalid template: %s: known are .Service.ID, .Service.Name, .Service.Labels, .Node.ID, .Node.Hostname, .Node.Platform.Architecture, "+
				".Node.Platform.OS, .Task.ID, .Task.Name and .Task.Slot", strings.TrimPrefix(err.Error(), "template: "))
		}
		return nil
	}
	if err := check(a.field("Hostname"), c.Hostname); err != nil {
		return err
	}
	for i, kv := range c.Env {
		if err := check(a.field("Env").index(i), kv); err != nil {
			return err
		}
	}
	for i, m := range c.Mounts {
		if err := check(a.field("Mounts").index(i).field("Source"), m.Source); err != nil {
			return err
		}
	}
	return nil
}
