package standbys

import (
	"context"
	"slices"
	"time"

	"skein/manager/feature/data/leases"
	"skein/manager/store"
)

// bootDeadline returns until when a failover waits for the primary's machine to boot, and the zero time if it does not wait.
func bootDeadline(clusterStarted, lastSnapshot, now time.Time) time.Time {
	// A machine that is still booting has sent no snapshot. One from the future only shows that the power cut has set this clock back.
	hasBooted := lastSnapshot.After(clusterStarted) && !lastSnapshot.After(now)

	deadline := clusterStarted.Add(leases.BootWait)
	if hasBooted || !deadline.After(now) {
		return time.Time{}
	}
	return deadline.UTC()
}

// BootWait says that the failover of a volume would wait for its node to boot, if that died now.
type BootWait struct {
	Volume string
	Until  time.Time
}

// ForecastBootWaits returns the waits of those among some services that would have one, by their ids.
func (s *Server) ForecastBootWaits(ctx context.Context, serviceIDs []string, now time.Time) map[string]BootWait {
	type leasedSet struct {
		source       primary
		services     []*store.Service
		lastSnapshot time.Time
		leaseEnds    time.Time
	}

	var sets []leasedSet
	isWanted := func(svc *store.Service) bool { return slices.Contains(serviceIDs, svc.Id) }
	err := s.env.Store.View(func(tx store.ReadTx) {
		forEachSet(tx, func(set *volumeSet) {
			source, _ := set.primary() // Without a primary there is no lease.
			lease := set.leaseOf(source)
			if lease > 0 && slices.ContainsFunc(set.services, isWanted) {
				last, _ := set.newestSnapshot(source)
				sets = append(sets, leasedSet{source: source, services: set.services, lastSnapshot: last.Time, leaseEnds: now.Add(lease)})
			}
		}, ignoreUndecodable)
	})
	if err != nil {
		return nil // Health reports a record that does not decode.
	}

	waits := map[string]BootWait{}
	for _, set := range sets {
		started, err := s.leases.ClusterStarted(ctx, set.source.nodeID(), set.source.names())
		until := bootDeadline(started, set.lastSnapshot, set.leaseEnds)
		if err != nil || until.IsZero() {
			continue
		}

		for _, svc := range set.services {
			waits[svc.Id] = BootWait{Volume: set.source[0].Name, Until: until}
		}
	}
	return waits
}
