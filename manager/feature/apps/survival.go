package apps

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"skein/manager/api/health"
)

// addSurvival gives the services of one app, or one service, their forecast. Without it their health is still worth an answer.
func (j *Judge) addSurvival(ctx context.Context, apps []health.App, name string) {
	named := map[string]*health.Service{}
	for _, app := range apps {
		for i, svc := range app.Services {
			if svc.Wanted > 0 && (app.Name == name || svc.Name == name) {
				named[svc.ID] = &app.Services[i]
			}
		}
	}

	forecasts, err := j.Forecaster.Forecast(ctx, j.Store, slices.Sorted(maps.Keys(named)), time.Now())
	if err != nil && ctx.Err() == nil {
		slog.Warn("cannot forecast the loss of a machine", "app", name, "err", err)
	}
	for id, forecast := range forecasts {
		named[id].Survival = forecast
	}
}
