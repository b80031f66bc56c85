package variables

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

// Read returns what a spec has at the place of a use; nil if it has no value there.
func Read(spec *swarm.ServiceSpec, use project.Use) []string {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	c := spec.TaskTemplate.ContainerSpec
	if words := commandOf(c, use.Kind); words != nil {
		return *words
	}
	if i := envIndex(c, use.Key); i >= 0 && InEnvironment(use) {
		if _, value, hasValue := strings.Cut(c.Env[i], "="); hasValue {
			return []string{value}
		}
	}
	return nil
}

// Write is the inverse of Read.
func Write(spec *swarm.ServiceSpec, use project.Use, value []string) {
	c := spec.TaskTemplate.ContainerSpec
	if words := commandOf(c, use.Kind); words != nil {
		*words = value
	}
	if !InEnvironment(use) {
		return
	}
	entry := use.Key
	if len(value) > 0 {
		entry += "=" + value[0]
	}
	stays := len(value) > 0 || use.Bare
	switch i := envIndex(c, use.Key); {
	case i >= 0 && stays:
		c.Env[i] = entry
	case i >= 0:
		c.Env = slices.Delete(c.Env, i, i+1)
	case stays:
		// Both readers of Compose files sort the environment. In another place the entry would restart the tasks at the next deploy.
		i, _ = slices.BinarySearch(c.Env, entry)
		c.Env = slices.Insert(c.Env, i, entry)
	}
}

// WriteEnvironment is Write for many keys of the environment. Write searches all of it for each.
func WriteEnvironment(spec *swarm.ServiceSpec, values map[string]string) {
	c := spec.TaskTemplate.ContainerSpec
	c.Env = slices.DeleteFunc(c.Env, func(entry string) bool {
		key, _, _ := strings.Cut(entry, "=")
		_, isReplaced := values[key]
		return isReplaced
	})

	for key, value := range values {
		c.Env = append(c.Env, key+"="+value)
	}
	slices.Sort(c.Env) // as both readers of Compose files do
}

// InEnvironment reports whether a use is an entry of a service's environment.
func InEnvironment(use project.Use) bool {
	return use.Kind == project.UseEnv || use.Kind == project.UseEnvFile
}

// NeedsFiles reports whether only a client that reads the Compose files can give a use another value.
func NeedsFiles(use project.Use) bool {
	return use.Kind == project.UseBuild || use.Kind == project.UseOther
}

func envIndex(c *swarm.ContainerSpec, name string) int {
	return slices.IndexFunc(c.Env, func(entry string) bool { return entry == name || strings.HasPrefix(entry, name+"=") })
}

func commandOf(c *swarm.ContainerSpec, kind project.UseKind) *[]string {
	switch {
	case kind == project.UseCommand:
		return &c.Args
	case kind == project.UseEntrypoint:
		return &c.Command
	case kind == project.UseHealthcheck && c.Healthcheck != nil:
		return &c.Healthcheck.Test
	}
	return nil
}
