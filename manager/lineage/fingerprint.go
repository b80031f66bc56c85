package lineage

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rotation"
	"skein/manager/api/specdefault"
	"skein/manager/api/stackvolume"
)

// fingerprint is equal for specs whose tasks are the same, except for placement constraints. Clients differ in which defaults they spell out,
// so it fills in all of them.
func fingerprint(spec *swarm.ServiceSpec) string {
	var full swarm.ServiceSpec // a deep copy: stored specs are immutable
	if err := json.Unmarshal(EncodeSpec(swarm.ServiceSpec{TaskTemplate: rotation.ForNodes(spec).TaskTemplate, EndpointSpec: spec.EndpointSpec}), &full); err != nil {
		panic(err) // the store has decoded the same
	}
	t, r := &full.TaskTemplate, specdefault.RestartPolicyOf(spec)
	t.Runtime = cmp.Or(t.Runtime, swarm.RuntimeContainer)
	t.RestartPolicy = &swarm.RestartPolicy{Condition: r.Condition, Delay: &r.Delay, MaxAttempts: &r.MaxAttempts, Window: &r.Window}
	fill(&t.Placement).Constraints = nil
	resources := fill(&t.Resources)
	fill(&resources.Limits)
	fill(&resources.Reservations)
	resources.MemorySwappiness = cmp.Or(resources.MemorySwappiness, new(int64(-1)))
	fillContainer(fill(&t.ContainerSpec))
	e := fill(&full.EndpointSpec)
	e.Mode = cmp.Or(e.Mode, swarm.ResolutionModeVIP)
	for i, p := range e.Ports {
		e.Ports[i].Protocol, e.Ports[i].PublishMode = cmp.Or(p.Protocol, network.TCP), cmp.Or(p.PublishMode, swarm.PortConfigPublishModeIngress)
	}
	return string(EncodeSpec(full))
}

func fillContainer(c *swarm.ContainerSpec) {
	c.StopGracePeriod = cmp.Or(c.StopGracePeriod, new(specdefault.StopGracePeriod))
	c.Isolation = cmp.Or(c.Isolation, container.IsolationDefault)
	fill(&c.Init)
	fill(&c.DNSConfig)
	fill(&c.Healthcheck)
	p := fill(&c.Privileges)
	fill(&p.CredentialSpec)
	fill(&p.SELinuxContext)
	seccomp, appArmor := fill(&p.Seccomp), fill(&p.AppArmor)
	seccomp.Mode, appArmor.Mode = cmp.Or(seccomp.Mode, swarm.SeccompModeDefault), cmp.Or(appArmor.Mode, swarm.AppArmorModeDefault)
	for i := range c.Mounts {
		m := &c.Mounts[i]
		m.Consistency = cmp.Or(m.Consistency, mount.ConsistencyDefault)
		fill(&m.BindOptions)
		fill(&m.TmpfsOptions)
		fill(&m.ImageOptions)
		fill(&fill(&m.VolumeOptions).DriverConfig)
		delete(m.VolumeOptions.Labels, stackvolume.Label) // it comes and goes with who deploys
	}
}

// fill points a nil pointer at a zero value, and returns it.
func fill[T any](p **T) *T {
	if *p == nil {
		*p = new(T)
	}
	return *p
}

// EncodeSpec returns a spec as it is stored.
func EncodeSpec(spec swarm.ServiceSpec) []byte {
	b, err := json.Marshal(spec)
	if err != nil {
		panic(err) // the types of the API are JSON types
	}
	return b
}

// ReplacesTasks reports whether an update from one spec to another needs new tasks.
func ReplacesTasks(from, to *swarm.ServiceSpec) bool { return fingerprint(from) != fingerprint(to) }

// SameTemplate reports whether two task templates mean the same. Unlike ReplacesTasks it counts placement constraints, and knows nothing
// of published ports and the versions of secrets, which are not in a template.
func SameTemplate(a, b swarm.TaskSpec) bool {
	if reflect.DeepEqual(a, b) { // The usual case needs no fingerprints.
		return true
	}

	sameConstraints := slices.Equal(fill(&a.Placement).Constraints, fill(&b.Placement).Constraints)
	return sameConstraints && !ReplacesTasks(&swarm.ServiceSpec{TaskTemplate: a}, &swarm.ServiceSpec{TaskTemplate: b})
}

// SameMounts reports whether the tasks of two specs mount the same.
func SameMounts(a, b *swarm.ServiceSpec) bool {
	onlyMounts := func(spec *swarm.ServiceSpec) swarm.TaskSpec {
		if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
			return swarm.TaskSpec{}
		}
		return swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Mounts: spec.TaskTemplate.ContainerSpec.Mounts}}
	}
	return SameTemplate(onlyMounts(a), onlyMounts(b))
}
