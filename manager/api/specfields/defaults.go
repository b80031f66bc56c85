package specfields

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rotation"
	"skein/manager/api/specdefault"
	"skein/manager/api/stackvolume"
)

// Fingerprint is equal for specs whose tasks are the same, except for placement constraints. Stored digests cover its bytes.
func Fingerprint(spec *swarm.ServiceSpec) string { return string(encode(withDefaults(spec))) }

// withDefaults returns a deep copy of what tasks are made of. Clients differ in which defaults they spell out, so it has all of them.
func withDefaults(spec *swarm.ServiceSpec) swarm.ServiceSpec {
	full := swarm.ServiceSpec{TaskTemplate: decode[swarm.TaskSpec](encode(rotation.ForNodes(spec).TaskTemplate))}
	t, r := &full.TaskTemplate, specdefault.RestartPolicyOf(spec)
	t.Runtime = cmp.Or(t.Runtime, swarm.RuntimeContainer)
	t.RestartPolicy = &swarm.RestartPolicy{Condition: r.Condition, Delay: &r.Delay, MaxAttempts: &r.MaxAttempts, Window: &r.Window}
	fill(&t.Placement).Constraints = nil
	resources := fill(&t.Resources)
	fill(&resources.Limits)
	fill(&resources.Reservations)
	resources.MemorySwappiness = cmp.Or(resources.MemorySwappiness, new(int64(-1)))
	fillContainer(fill(&t.ContainerSpec))
	full.EndpointSpec = fullEndpoint(spec.EndpointSpec)
	return full
}

// fullEndpoint returns a copy of an endpoint, which may be nil, with its defaults.
func fullEndpoint(endpoint *swarm.EndpointSpec) *swarm.EndpointSpec {
	full := *fill(&endpoint)
	full.Mode = cmp.Or(full.Mode, swarm.ResolutionModeVIP)
	full.Ports = slices.Clone(full.Ports)
	for i, port := range full.Ports {
		full.Ports[i].Protocol = cmp.Or(port.Protocol, network.TCP)
		full.Ports[i].PublishMode = cmp.Or(port.PublishMode, swarm.PortConfigPublishModeIngress)
	}
	return &full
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

func encode(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // the types of the API are JSON types
	}
	return text
}

func decode[T any](text []byte) (value T) {
	_ = json.Unmarshal(text, &value) // A manager has encoded it.
	return value
}
