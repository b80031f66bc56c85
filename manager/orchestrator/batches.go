package orchestrator

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
)

// Batches has, by service and for the length of a deploy, how many slots its update may come to replace at once. It is no part of the spec,
// so that other clients' updates keep their parallelism. It is 1 for two replicas, and then only says that the file names no pace.
const Batches store.Collection[uint64] = "update-batches"

// parallelism grows once the first new task has passed its monitor time: each slot that is up lets one more begin. A task that finds no room
// waits beside the one that it replaces.
func (p *pass) parallelism(cfg *swarm.UpdateConfig, state swarm.UpdateState) uint64 {
	most := Batches.Get(p.view, p.svc.Id).Value
	if most == 0 || cfg.Parallelism != 1 || state != swarm.UpdateStateUpdating || p.sum.passed == 0 || p.sum.failed > 0 || !p.keepsServing(cfg) {
		return cfg.Parallelism
	}
	return min(most, uint64(1+p.sum.made-p.sum.coming))
}

// keepsServing reports whether no old task has to end before its successor runs: see mayGiveWay.
func (p *pass) keepsServing(cfg *swarm.UpdateConfig) bool {
	req := p.o.facts(p.svc.Spec).req
	return p.data.order(cfg.Order) == swarm.UpdateOrderStartFirst && req != nil && req.MaxPerNode == 0 && len(req.Ports) == 0
}

// MayGrow reports whether Batches would have an effect on a service with a spec.
func MayGrow(view store.ReadTx, spec *swarm.ServiceSpec) bool {
	svc, cfg := &store.Service{Spec: spec}, updateConfig(spec.UpdateConfig)
	p := &pass{o: New(), svc: svc, data: dataRules{view: view, svc: svc}}
	return cfg.Parallelism == 1 && p.keepsServing(&cfg)
}
