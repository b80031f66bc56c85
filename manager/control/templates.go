package control

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/envtext"
)

const (
	knownFields = "known are .Service.ID, .Service.Name, .Service.Labels, .Node.ID, .Node.Hostname, .Node.Platform.Architecture, " +
		".Node.Platform.OS, .Task.ID, .Task.Name and .Task.Slot"
	asText          = `if its {{ is meant as text, write {{"{{"}}`
	tooMuchExpanded = "the templates of the service become longer than %d bytes together"
)

// validateTemplates fills in what swarm allows to be a template with the values of a task that is not there: what fails here would fail on
// every node.
func validateTemplates(a at, spec *swarm.ServiceSpec) error {
	c, values := spec.TaskTemplate.ContainerSpec, (&api.TemplateTask{Slot: 1, ServiceLabels: spec.Labels}).Values()
	total := 0
	expand := func(text string) error {
		expanded, err := api.ExpandTemplate(text, values, nil)
		total += len(expanded)
		return err
	}
	check := func(a at, text string) error {
		switch err := expand(text); {
		case total > api.MaxExpandedSpec:
			return a.bad(text, tooMuchExpanded, api.MaxExpandedSpec)
		case err != nil:
			return a.bad(text, "invalid template: %s: "+knownFields, strings.TrimPrefix(err.Error(), "template: "))
		}
		return nil
	}
	if err := check(a.field("Hostname"), c.Hostname); err != nil {
		return err
	}
	for i, kv := range c.Env {
		if envtext.Is(kv) {
			continue
		}
		// Any value may be a credential, and the cause would quote a part of it.
		name, _, _ := strings.Cut(kv, "=")
		switch err := expand(kv); {
		case total > api.MaxExpandedSpec:
			return a.field("Env").index(i).bad(name+"=...", tooMuchExpanded, api.MaxExpandedSpec)
		case err != nil:
			return a.field("Env").index(i).bad(name+"=...", "invalid template: "+knownFields+"; "+asText)
		}
	}
	for i, m := range c.Mounts {
		if err := check(a.field("Mounts").index(i).field("Source"), m.Source); err != nil {
			return err
		}
	}
	return nil
}
