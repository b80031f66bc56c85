package orchestrator

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/manager/store/adjusted"
)

// orderInForce returns the order of a spec, unless Skein has chosen start-first for replicas that have since been scaled down to one.
func (v *serviceView) orderInForce(ofSpec swarm.UpdateOrder) swarm.UpdateOrder {
	if ofSpec != swarm.UpdateOrderStartFirst || v.facts(v.svc.Spec).isRouted || !v.rules().OptionalOverlap {
		return ofSpec
	}
	if adjusted.ReplicasOf(v.view, v.svc.Id, v.svc.Spec) < 2 {
		return swarm.UpdateOrderStopFirst
	}
	return ofSpec
}

// ExcludesNeighbours reports whether a new task may be unable to run on the node of the old one.
func ExcludesNeighbours(spec *swarm.ServiceSpec) bool {
	if placement := spec.TaskTemplate.Placement; placement != nil && placement.MaxReplicas > 0 {
		return true
	}

	isHostPort := func(p swarm.PortConfig) bool {
		return p.PublishMode == swarm.PortConfigPublishModeHost && p.PublishedPort != 0
	}
	if spec.EndpointSpec != nil && slices.ContainsFunc(spec.EndpointSpec.Ports, isHostPort) {
		return true
	}

	isHostNetwork := func(n swarm.NetworkAttachmentConfig) bool { return n.Target == store.NetworkHost }
	return slices.ContainsFunc(spec.TaskTemplate.Networks, isHostNetwork)
}
