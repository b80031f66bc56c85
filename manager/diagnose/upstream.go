package diagnose

import (
	"net/netip"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/health"
	"skein/manager/api/knowndb"
	"skein/manager/api/knownport"
	"skein/manager/demand"
)

// This file finds the service that an overloaded one waits for, as nginx waits for php-fpm.

// upstream is such a service.
type upstream struct {
	*service
	keepsData bool // so that further replicas would split or damage it
}

// withUpstream explains an overload anew if the examined tasks wait for another service.
func (s *service) withUpstream(known []Finding, inquiries []*inquiry) []Finding {
	var awaited []netip.AddrPort
	for _, q := range inquiries {
		awaited = slices.Concat(awaited, q.Awaited, q.Busy)
	}
	s.upstream = s.upstreamAt(awaited)

	at := slices.IndexFunc(known, func(f Finding) bool { return f.Check == string(health.Overloaded) })
	if s.upstream == nil || at < 0 {
		return known
	}

	for _, r := range s.health().Reasons {
		if r.Code == health.Overloaded {
			explained := s.explainOverload(r)
			known[at].Cause = explained.Cause
			known[at].Fix = explained.Fix
		}
	}
	return known
}

// upstreamAt prefers a service without data, since an idle connection of a database pool can look like one that waits.
func (s *service) upstreamAt(awaited []netip.AddrPort) (found *upstream) {
	slices.SortFunc(awaited, netip.AddrPort.Compare)

	for _, address := range slices.Compact(awaited) {
		owners := where(s.allServices(), func(o swarm.Service) bool { return o.ID != s.ID && hasVirtualIP(o, address.Addr()) })
		if len(owners) == 0 {
			continue
		}
		peer, err := s.readService(owners[0].ID)
		if err != nil {
			continue
		}

		found = &upstream{service: peer, keepsData: s.keepsOwnData(peer, address.Port())}
		if !found.keepsData {
			break
		}
	}
	return found
}

func hasVirtualIP(s swarm.Service, address netip.Addr) bool {
	return slices.ContainsFunc(s.Endpoint.VirtualIPs, func(v swarm.EndpointVirtualIP) bool { return v.Addr.Addr() == address })
}

// keepsOwnData reports whether a peer may be a database. Files that it shares with this service, such as code or uploads, are none.
func (s *service) keepsOwnData(peer *service, port uint16) bool {
	theirs := orZero(peer.Spec.TaskTemplate.ContainerSpec)
	_, isDatabase := knowndb.OfImage(theirs.Image)
	if isDatabase || knownport.RankOf(swarm.PortConfig{TargetPort: uint32(port)}) == knownport.Backend {
		return true
	}

	ours := orZero(s.Spec.TaskTemplate.ContainerSpec).Mounts
	return slices.ContainsFunc(theirs.Mounts, func(m mount.Mount) bool {
		isShared := m.Source != "" && slices.ContainsFunc(ours, func(own mount.Mount) bool { return own.Source == m.Source })
		return !m.ReadOnly && m.Type != mount.TypeTmpfs && !isShared
	})
}

// addCapacity is scaleBy for the service that does the work.
func (s *service) addCapacity(multiple float64) Fix {
	if s.upstream == nil {
		return s.scaleBy(multiple)
	}

	name := s.upstream.Spec.Name
	if s.upstream.keepsData {
		return s.scaleBy(multiple).WithNote("First see whether %s is busy: skein top. It keeps data, so give it more CPU, memory or workers, and no replicas.", name)
	}

	fix := s.upstream.scaleBy(multiple)
	if s.limit() == demand.Written {
		fix = fix.WithNote("Then raise the max-concurrency of %s by the same factor.", s.Spec.Name)
	}
	return fix.WithNote("Replicas of %s help only if %s has idle workers.", s.Spec.Name, name)
}
