package revise

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/load"
	"skein/manager/api/project"
	"skein/manager/api/route"
)

// NamesReplicas reports whether the spec of a file says how many tasks run.
func NamesReplicas(spec *swarm.ServiceSpec) bool {
	if replicated := spec.Mode.Replicated; replicated != nil {
		return replicated.Replicas != nil
	}
	return spec.Mode != swarm.ServiceMode{}
}

// ScaledToZero reports whether a service has no replicas, and no autoscaling that would start one.
func ScaledToZero(spec *swarm.ServiceSpec) bool {
	return replicasOf(spec) == 0 && !load.Autoscaled(spec)
}

func replicasOf(spec *swarm.ServiceSpec) uint64 {
	if r := spec.Mode.Replicated; r != nil && r.Replicas != nil {
		return *r.Replicas
	}
	return 1
}

func (d *draft) scale(replicas uint64) {
	d.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: &replicas}
}

// keepAutoscaledReplicas leaves the number to the autoscaler. A plan has not checked its specs yet, and comes here again when it does.
func keepAutoscaledReplicas(r *revision, d *draft) {
	if d.have != nil && r.Stage != Planning {
		load.KeepReplicas(d.Spec, d.have.Spec)
	}
}

// keepUnnamedReplicas gives a service its current number of replicas if its file leaves that open.
func keepUnnamedReplicas(r *revision, d *draft) {
	keepAutoscaledReplicas(r, d)
	hasCount := d.have != nil && d.have.Spec.Mode.Replicated != nil && !load.Autoscaled(d.have.Spec)
	if !hasCount || d.DockerDefaults || NamesReplicas(d.Spec) {
		return
	}
	name := d.Spec.Name
	if r.Deploys.NamedReplicas(name) {
		return // Removing that line from the file asks for one replica.
	}
	d.scale(replicasOf(d.have.Spec))
	switch {
	case !ScaledToZero(d.Spec):
	case d.Changed && takesRequests(d.Spec):
		// Whoever deploys a new version of a site wants it to answer. A worker may have been stopped because it does harm.
		d.scale(r.replicasBeforeZero(d))
		r.say(project.Warns, `service %s was scaled to 0, and this deploy scales it to %d: to keep it stopped, give it "deploy: {replicas: 0}"`, name, replicasOf(d.Spec))
	default:
		r.say(project.Warns, `service %s was scaled to 0 and stays stopped: start it with "skein service scale %[1]s=%d"`, name, r.replicasBeforeZero(d))
	}
}

func takesRequests(spec *swarm.ServiceSpec) bool {
	return len(route.Of(spec.Labels)) > 0 || spec.EndpointSpec != nil && len(spec.EndpointSpec.Ports) > 0
}

func (r *revision) replicasBeforeZero(d *draft) uint64 {
	for spec := range specsOf(r.tx, d.have) {
		if replicas := replicasOf(spec); replicas > 0 {
			return replicas
		}
	}
	return 1
}

// keepScaling gives an earlier version the replicas that people have set since.
func keepScaling(r *revision, d *draft) {
	if replicas, ok := d.Settings[ReplicasSetting]; ok && d.Spec.Mode.Replicated != nil {
		d.scale(replicas)
	}
	if d.have != nil && ScaledToZero(d.Spec) && replicasOf(d.have.Spec) > 0 {
		r.say(project.Warns, `service %s returns to 0 replicas, as it had before: start it with "skein service scale %[1]s=%d"`, d.Spec.Name, replicasOf(d.have.Spec))
	}
}
