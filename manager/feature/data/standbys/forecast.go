package standbys

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/instant"
)

// Forecast is what standby copies would do if a node died.
type Forecast struct {
	// Handovers are the changes with which the automatic failovers would end. They are only for a copy of the store.
	Handovers []*api.Change
	// Obstacles has the volumes and binds that would stay, although their set has a standby setting.
	Obstacles map[string]Obstacle
}

// Obstacle is why a volume with a standby setting would not fail over by itself. One field is set.
type Obstacle struct {
	// Bind is a path with data that the volume's services need too. Binds are not copied.
	Bind string
	// Manual says that automatic failover is off.
	Manual bool
	// NoPlace says that no other node could have the standby copy.
	NoPlace bool
	// NotReady says why an automatic failover would be refused.
	NotReady string
}

// ForecastLoss applies the rules of automatic failover to a node that is still up. It assumes that the managers keep their quorum.
func ForecastLoss(tx store.ReadTx, nodeID string, now time.Time) Forecast {
	forecast := Forecast{Obstacles: map[string]Obstacle{}}
	forEachSet(tx, func(set *volumeSet) {
		source, err := set.primary()
		isElsewhere := len(source) > 0 && source.nodeID() != nodeID
		if set.policy == nil || isElsewhere {
			return
		}

		obstacle := set.obstacleToFailover(source, now)
		if err != nil {
			obstacle = Obstacle{NotReady: err.Error()}
		}
		if obstacle != (Obstacle{}) {
			for _, name := range slices.Concat(set.names, set.binds) {
				forecast.Obstacles[name] = obstacle
			}
			return
		}

		last, covered := set.newestSnapshot(source)
		for _, cp := range covered {
			set.catalog.HandOver(cp, tx.Node(last.Node), cp.Stamp.Generation)
		}
		forecast.Handovers = append(forecast.Handovers, set.catalog.Changes()...)
	}, ignoreUndecodable)
	return forecast
}

func (s *volumeSet) obstacleToFailover(source primary, now time.Time) Obstacle {
	if path := s.bindWithData(); path != "" {
		return Obstacle{Bind: path}
	}
	if !s.failsOverAutomatically() {
		return Obstacle{Manual: true}
	}
	if len(source) > 0 {
		if _, err := s.chooseNode(source, now); err != nil {
			return Obstacle{NoPlace: true}
		}
	}

	last, _ := s.newestSnapshot(source)
	lease := s.leaseOf(source)
	if last.Node != "" && lease == 0 {
		// The advice of manualFailoverReason for this is meant for a node that is gone.
		return Obstacle{NotReady: "its node has not confirmed a lease yet"}
	}

	// The node may die just before the next snapshot, and counts as writing until its lease has ended.
	diesAt := instant.Latest(now, last.Time.Add(s.policy.Every))
	return Obstacle{NotReady: s.manualFailoverReason(source, diesAt.Add(lease))}
}
