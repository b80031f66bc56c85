package orchestrator

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rotation"
	"skein/manager/api/stackvolume"
)

const defaultStopGrace = 10 * time.Second

// fingerprint is equal for specs whose tasks are the same, except for placement constraints. Clients differ in which defaults they spell out,
// so it fills in all of them.
func fingerprint(spec *swarm.ServiceSpec) string {
	var full swarm.ServiceSpec // a deep copy: stored specs are immutable
	if err := json.Unmarshal(mustJSON(swarm.ServiceSpec{TaskTemplate: rotation.ForNodes(spec).TaskTemplate, EndpointSpec: spec.EndpointSpec}), &full); err != nil {
		panic(err) // the store has decoded the same
	}
	t, r := &full.TaskTemplate, restartPolicyOf(spec)
	t.Runtime = cmp.Or(t.Runtime, swarm.RuntimeContainer)
	t.RestartPolicy = &swarm.RestartPolicy{Condition: r.condition, Delay: &r.delay, MaxAttempts: &r.maxAttempts, Window: &r.window}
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
	return string(mustJSON(full))
}

func fillContainer(c *swarm.ContainerSpec) {
	c.StopGracePeriod = cmp.Or(c.StopGracePeriod, new(defaultStopGrace))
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

func mustJSON(spec swarm.ServiceSpec) []byte {
	b, err := json.Marshal(spec)
	if err != nil {
		panic(err) // the types of the API are JSON types
	}
	return b
}
