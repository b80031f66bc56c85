package orchestrator

import (
	"slices"

	"skein/manager/api"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/scheduler"
)

// giveWay ends a task whose successor was to run beside it, start-first, and finds no node because there may be only so many replicas on
// each, or because both need the same host port. This slot goes on stop-first. What would not find room even then is left waiting.
func (p *pass) giveWay() {
	facts := p.o.facts(p.svc.Spec)
	if facts.req == nil || facts.req.MaxPerNode == 0 && len(facts.req.Ports) == 0 {
		return
	}
	for _, s := range p.slots {
		n := len(s.wanted)
		if s.skip || n < 2 {
			continue
		}
		next := s.wanted[n-1]
		if next.State >= api.TaskAssigned || next.Status.GetErr() == "" || next.Revision != p.svc.Revision || s.ending[next] {
			continue // it has its node, or was not looked at yet
		}
		for _, t := range s.wanted[:n-1] {
			if !s.ending[t] && p.standsInTheWay(t, facts.req) {
				p.shutdown(s, t)
				p.out.cut()
				break
			}
		}
	}
}

// standsInTheWay reports whether a task keeps one like req off its node, by the limit of replicas or by a host port, and nothing else does.
func (p *pass) standsInTheWay(t *store.Task, req *scheduler.Requirements) bool {
	n := p.o.node(p.view, t.NodeID)
	if n == nil || n.node.State != scheduler.Ready || !req.MatchesAll(&n.node) {
		return false
	}
	replicas, holdsPort := 0, false
	own := placement.Reserved(p.view, p.svc, p.svc.Spec)
	used := own
	for _, other := range p.view.TasksByNode(t.NodeID) {
		if !other.Live() || other.Desired > api.TaskRunning {
			continue // what ends makes room
		}
		if other.ServiceID == p.svc.Id {
			replicas++
		}
		svc := p.view.Service(other.ServiceID)
		if svc == nil || svc.Revs[other.Revision] == nil {
			continue
		}
		r := p.o.facts(svc.Revs[other.Revision]).req
		if r == nil {
			continue
		}
		samePort := slices.ContainsFunc(r.Ports, func(port scheduler.Port) bool { return slices.Contains(req.Ports, port) })
		switch {
		case other.ID == t.ID:
			holdsPort = samePort
		case samePort:
			return false
		default:
			held := placement.Reserved(p.view, svc, svc.Revs[other.Revision])
			used.NanoCPUs += held.NanoCPUs
			used.MemoryBytes += held.MemoryBytes
		}
	}
	return (holdsPort || req.MaxPerNode > 0 && replicas >= req.MaxPerNode) && (own.NanoCPUs == 0 || used.NanoCPUs <= n.node.Total.NanoCPUs) &&
		(own.MemoryBytes == 0 || used.MemoryBytes <= n.node.Total.MemoryBytes)
}
