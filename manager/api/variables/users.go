package variables

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/project"
)

// This file says which services get the value of a variable.

// ServiceKey returns the name of a service without its stack's prefix.
func ServiceKey(spec *swarm.ServiceSpec) string {
	return strings.TrimPrefix(spec.Name, spec.Labels[api.StackLabel]+"_")
}

// RunsOnce reports whether a service is a hook, or a job without a schedule. A hook has the mode of a job only once it is deployed.
func RunsOnce(spec *swarm.ServiceSpec) bool {
	isJob := spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil
	return spec.Labels[project.LabelHook] != "" || isJob && !cronjob.Is(spec)
}

// Feeds reports whether a use is part of a service, or of a secret or config that the service mounts.
func Feeds(use project.Use, spec *swarm.ServiceSpec) bool {
	c := spec.TaskTemplate.ContainerSpec
	switch use.Kind {
	case project.UseSecret:
		return c != nil && slices.ContainsFunc(c.Secrets, func(r *swarm.SecretReference) bool { return r != nil && r.SecretName == use.Object })
	case project.UseConfig:
		return c != nil && slices.ContainsFunc(c.Configs, func(r *swarm.ConfigReference) bool { return r != nil && r.ConfigName == use.Object })
	}
	return use.Object == spec.Name
}

// OnlyForJobs returns the variables that hooks or one-off jobs refer to, and nothing else that is deployed.
func (a App) OnlyForJobs() map[string]bool {
	ofJobs, ofOthers := map[string]bool{}, map[string]bool{}
	for _, use := range a.Source.Uses {
		for _, name := range NamesIn(use) {
			// Any service may run an image that is built for a job. Volumes and networks belong to the whole stack.
			if use.Kind == project.UseBuild || use.Object == "" {
				ofOthers[name] = true
			}
			for _, spec := range a.Services {
				switch {
				case !Feeds(use, spec):
				case RunsOnce(spec):
					ofJobs[name] = true
				default:
					ofOthers[name] = true
				}
			}
		}
	}
	for name := range ofOthers {
		delete(ofJobs, name)
	}
	return ofJobs
}

// FindHolders returns, by variable, the full names of the deployed services that Skein has added it to. They keep it, whatever the rest of
// the files comes to say. Variables with Recipients are left out, since those are stored.
func (a App) FindHolders(set map[string]string) map[string][]string {
	fromFiles := map[[2]string]bool{}
	for _, use := range a.Source.Uses {
		if InEnvironment(use) {
			fromFiles[[2]string{use.Object, use.Key}] = true
		}
	}
	knowsFiles := len(a.Source.Files) > 0 && !a.Source.Outdated
	ownCode := a.ownCode()

	holders := map[string][]string{}
	for service, spec := range a.Services {
		// What a service has through its own lines of the files goes with those lines.
		if slices.Contains(a.Source.ReadsDotEnv, service) {
			continue
		}
		for _, entry := range spec.TaskTemplate.ContainerSpec.Env {
			name, deployed, _ := strings.Cut(entry, "=")
			value, isSet := set[name]
			if !isSet || fromFiles[[2]string{service, name}] || len(a.Recipients[name]) > 0 {
				continue
			}

			// Hooks and previews may still have an earlier value. In a foreign image, another value is not from this variable.
			if ownCode[service] || knowsFiles && deployed == value {
				holders[name] = append(holders[name], service)
			}
		}
	}
	return holders
}
