package control

import (
	"context"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/control/check"
	"skein/manager/dispatcher"
	"skein/manager/store"
)

// facts are what the nodes say, as it is now if fresh. A wish is not refused for what could not be learnt.
func (s *Server) facts(ctx context.Context, fresh bool) []dispatcher.NodeFacts {
	o := s.observer()
	if o == nil {
		return nil
	}
	all, err := o.Facts(ctx, fresh)
	if err != nil {
		s.log.Warn("nodes' routes and ports are not known", "err", err)
	}
	return all
}

// portFacts are what nodes say when ports are to be published, or opened for routes.
func (s *Server) portFacts(ctx context.Context, spec *swarm.ServiceSpec, ports []swarm.PortConfig) []dispatcher.NodeFacts {
	var opens bool
	if s.cfg.Store.View(func(tx store.ReadTx) { opens = check.FirstRoute(tx, spec) }); len(ports) == 0 && !opens {
		return nil
	}
	return s.facts(ctx, true)
}

// addedPorts are those that an update adds; all of them as long as the service is not known here.
func (s *Server) addedPorts(ref string, spec *swarm.ServiceSpec) (out []swarm.PortConfig) {
	s.cfg.Store.View(func(tx store.ReadTx) {
		old, _ := tx.FindService(ref)
		out = check.NewPorts(spec, old)
	})
	return out
}
