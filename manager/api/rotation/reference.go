package rotation

import (
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"
)

// Reference is a service's use of a secret or config.
type Reference struct {
	Kind, Name, ID string
	OnChange       string
	Version        uint64 // 0: the current one
}

func reference(spec *swarm.ServiceSpec, kind, name, id string) Reference {
	return Reference{kind, name, id, OnChange(spec, kind), Version(spec, kind, name)}
}

// References lists the secrets of a spec, which may be nil, and then its configs.
func References(spec *swarm.ServiceSpec) (refs []Reference) {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	for _, r := range spec.TaskTemplate.ContainerSpec.Secrets {
		refs = append(refs, reference(spec, "secret", r.SecretName, r.SecretID))
	}
	for _, r := range spec.TaskTemplate.ContainerSpec.Configs {
		refs = append(refs, reference(spec, "config", r.ConfigName, r.ConfigID))
	}
	return refs
}

// InPlace reports whether the file changes in running containers.
func (r Reference) InPlace() bool { return r.OnChange != Restart && r.OnChange != NextRun }

// Key is the id under which nodes get the content: ID for version 1, else ID@3, ID@file, ID@SIGHUP and so on. A node that knows nothing of
// versions takes each for a secret of its own.
func (r Reference) Key() string {
	switch r.Version {
	case 0:
		return r.ID + "@" + r.OnChange
	case 1:
		return r.ID
	}
	return r.ID + "@" + strconv.FormatUint(r.Version, 10)
}

// ParseKey is the reverse of Key. Kind and Name stay empty.
func ParseKey(key string) Reference {
	id, rest, found := strings.Cut(key, "@")
	if n, err := strconv.ParseUint(rest, 10, 64); err == nil || !found {
		return Reference{ID: id, OnChange: Restart, Version: max(n, 1)}
	}
	return Reference{ID: id, OnChange: rest}
}

// ForNodes returns the spec with keys in place of ids. It shares all else with spec, which it leaves alone.
func ForNodes(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	refs := References(spec)
	if len(refs) == 0 {
		return spec
	}
	out, c := *spec, *spec.TaskTemplate.ContainerSpec
	out.TaskTemplate.ContainerSpec, c.Secrets, c.Configs = &c, slices.Clone(c.Secrets), slices.Clone(c.Configs)
	for i, r := range c.Secrets {
		c.Secrets[i] = new(*r)
		c.Secrets[i].SecretID = refs[i].Key()
	}
	for i, r := range c.Configs {
		c.Configs[i] = new(*r)
		c.Configs[i].ConfigID = refs[len(c.Secrets)+i].Key()
	}
	return &out
}
