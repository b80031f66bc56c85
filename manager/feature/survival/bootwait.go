package survival

import (
	"context"
	"fmt"
	"time"

	"skein/manager/api/health"
	"skein/manager/feature/data/standbys"
)

// BootWaits is standbys.Server.ForecastBootWaits. The store does not say how long daemons have run, so it asks nodes.
type BootWaits func(ctx context.Context, serviceIDs []string, now time.Time) map[string]standbys.BootWait

// askNodesLimit keeps a silent node from holding up the status.
const askNodesLimit = 2 * time.Second

// addBootWaits corrects the forecasts that count on a failover which would first wait as after a power cut.
func (f *Forecaster) addBootWaits(ctx context.Context, forecasts map[string]*health.Survival, now time.Time) {
	var mustMove []string
	for id, forecast := range forecasts {
		if forecast.Survives && len(forecast.Nodes) == 1 {
			mustMove = append(mustMove, id)
		}
	}
	if f.BootWaits == nil || len(mustMove) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, askNodesLimit)
	defer cancel()
	waits := f.BootWaits(ctx, mustMove, now)

	for _, id := range mustMove {
		wait, found := waits[id]
		if !found {
			continue
		}

		forecast := forecasts[id]
		forecast.Survives = false
		forecast.Risks = append(forecast.Risks, health.Risk{
			Node: forecast.Nodes[0], Cause: health.RiskStandbyNotReady,
			Text: fmt.Sprintf("the other managers have just started, so the failover of volume %s would wait until %s, as after a power cut",
				wait.Volume, wait.Until.Format(time.RFC3339)),
			Fix: "wait until then, or for the volume's next snapshot",
		})
	}
}
