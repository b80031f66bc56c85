package revise

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/load"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/volumes"
)

// FileReplicas is what an earlier file has said about the replicas of a service.
type FileReplicas struct {
	Number *uint64 // nil: it named none
	// MayBeDefault marks a 1 from Docker's client or a release before 0.9.0, which also write that for a file that names none.
	MayBeDefault bool
}

// NamesReplicas reports whether the spec of a file says how many tasks run.
func NamesReplicas(spec *swarm.ServiceSpec) bool {
	if replicated := spec.Mode.Replicated; replicated != nil {
		return replicated.Replicas != nil
	}
	return spec.Mode != swarm.ServiceMode{}
}

// ReplicasIn returns the number that a spec gives a replicated service; nil if it gives none.
func ReplicasIn(spec *swarm.ServiceSpec) *uint64 {
	if spec == nil || spec.Mode.Replicated == nil {
		return nil
	}
	return spec.Mode.Replicated.Replicas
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

// keepReplicas gives a service its current number of replicas, unless its file asks for a change.
func keepReplicas(r *revision, d *draft) {
	keepAutoscaledReplicas(r, d)

	isGlobalOrJob := d.Spec.Mode.Replicated == nil && NamesReplicas(d.Spec)
	if d.have == nil || d.have.Spec.Mode.Replicated == nil || isGlobalOrJob || d.DockerDefaults {
		return
	}

	if d.Spec.Mode.Replicated == nil {
		d.Spec.Mode.Replicated = &swarm.ReplicatedService{} // The default mode. Only it can be autoscaled.
	}
	asked := ReplicasIn(d.Spec)
	before := r.Deploys.FileReplicas(d.Spec.Name)
	isAskedAgain := asked != nil && before.Number != nil && *asked == *before.Number
	current := replicasOf(d.have.Spec)

	switch {
	case load.Autoscaled(d.have.Spec):
		// When autoscaling ends, the file decides. While it lasts, only a new number deserves the warning that it has no effect.
		if asked == nil || isAskedAgain {
			load.KeepReplicas(d.Spec, d.have.Spec)
		}
	case load.Autoscaled(d.Spec):
		// People delete "replicas" when they add "autoscale", and do not mean one replica by that.
		if asked == nil || isAskedAgain && current > *asked {
			d.scale(max(current, 1))
		}
		d.scaleIntoBounds()
	case asked == nil && before.Number != nil && !before.MayBeDefault:
		// Removing that line from the file asks for one replica.
	case asked == nil:
		d.scale(current)
		r.decideStopped(d)
	case isAskedAgain && current > *asked:
		// A lower number is not kept, or a site would stay on the one replica that somebody has left it with after debugging.
		d.scale(current)
		r.say(project.Informs, `service %s stays scaled to %d, as set by hand: return to the file's number with "skein scale %[1]s=%[3]d"`, d.Spec.Name, current, *asked)
	}
}

// scaleIntoBounds gives a service that begins to be autoscaled the number that it will run, so that its plan shows no other.
func (d *draft) scaleIntoBounds() {
	bounds, err := load.ParseAutoscale(d.Spec.Labels)
	if err != nil {
		return // The plan refuses these labels next.
	}
	d.scale(max(uint64(bounds.Min), min(replicasOf(d.Spec), uint64(bounds.Max))))
}

// decideStopped starts a service that was scaled to zero, or says that it stays so.
func (r *revision) decideStopped(d *draft) {
	name := d.Spec.Name
	switch {
	case !ScaledToZero(d.Spec):
	case d.Changed && takesRequests(d.Spec):
		// Whoever deploys a new version of a site wants it to answer. A worker may have been stopped because it does harm.
		d.scale(r.replicasBeforeZero(d))
		r.say(project.Warns, `service %s was scaled to 0, and this deploy scales it to %d: to keep it stopped, give it "deploy: {replicas: 0}"`, name, replicasOf(d.Spec))
	case volumes.Open(r.tx, nil).AwaitsNewInit(d.have.Spec):
		// It was stopped for the reset of its volume. The hooks and apps of this deploy need it.
		d.scale(r.replicasBeforeZero(d))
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
