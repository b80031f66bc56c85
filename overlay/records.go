package overlay

import (
	"iter"
	"net/netip"

	"skein/runtime/immutable"
)

// Records are the services of a network and its endpoints in the whole cluster, local ones too, by their ids. The driver recognises an
// unchanged record by its pointer, so derive each version from the one before.
type Records struct {
	Services  immutable.Map[string, *Service]
	Endpoints immutable.Map[string, *Endpoint]
}

// PutServices adds or replaces services.
func (r *Records) PutServices(services ...Service) {
	for _, s := range services {
		r.Services = r.Services.With(s.ID, &s)
	}
}

// PutEndpoints adds or replaces endpoints.
func (r *Records) PutEndpoints(endpoints ...Endpoint) {
	for _, e := range endpoints {
		r.Endpoints = r.Endpoints.With(e.ID, &e)
	}
}

// Publish sets the published ports of a service.
func (m *Mesh) Publish(service string, ports ...PublishedPort) {
	m.Services = m.Services.With(service, &MeshService{ID: service, Ports: ports})
}

// PutBackend adds or replaces a backend.
func (m *Mesh) PutBackend(b Backend) { m.Backends = m.Backends.With(b.ID, &b) }

// validAddrs walks those of a record's two addresses that it has.
func validAddrs(v4, v6 netip.Addr) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for _, a := range [...]netip.Addr{v4, v6} {
			if a.IsValid() && !yield(a) {
				return
			}
		}
	}
}

func (s *Service) vips() iter.Seq[netip.Addr] {
	if s.DNSRR {
		return validAddrs(netip.Addr{}, netip.Addr{})
	}
	return validAddrs(s.VIP4, s.VIP6)
}
