package deploy

import (
	"context"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rollout"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// noteWritableUpload records that the files of a path have replaced a service's bind that had no :ro.
func (p *planner) noteWritableUpload(service, path string) {
	if p.writableUploads == nil {
		p.writableUploads = map[string][]string{}
	}
	if !slices.Contains(p.writableUploads[service], path) {
		p.writableUploads[service] = append(p.writableUploads[service], path)
	}
}

// listCouldStartFirst fills in Plan.CouldStartFirst for the services that change. It runs after planTasks.
func (p *planner) listCouldStartFirst(context.Context) error {
	p.plan.CouldStartFirst = map[string][]string{}
	p.view(func(tx store.ReadTx) {
		for name, paths := range p.writableUploads {
			if svc := tx.ServiceByName(name); svc != nil && p.rec.step(name).Action != "" && gainsByStartFirst(tx, svc) {
				p.plan.CouldStartFirst[name] = paths
			}
		}
	})
	return nil
}

// gainsByStartFirst reports whether only its update order keeps a service's new task from starting beside the old one.
func gainsByStartFirst(tx store.ReadTx, svc *store.Service) bool {
	canary, _ := rollout.Parse(svc.Spec.Labels) // control has checked them
	if canary != nil || orchestrator.StartsFirst(tx, svc) {
		return false
	}

	// With either of these, the old task may have to give up its place first.
	isHostPort := func(port swarm.PortConfig) bool {
		return port.PublishMode == swarm.PortConfigPublishModeHost && port.PublishedPort != 0
	}
	hasHostPort := svc.Spec.EndpointSpec != nil && slices.ContainsFunc(svc.Spec.EndpointSpec.Ports, isHostPort)
	hasLimitPerNode := svc.Spec.TaskTemplate.Placement != nil && svc.Spec.TaskTemplate.Placement.MaxReplicas > 0

	return !hasHostPort && !hasLimitPerNode && orchestrator.MayStartFirst(tx, svc)
}
