package placement

import (
	"skein/manager/api/setting"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/scheduler"
)

// Labels of a service by which it wishes how its tasks are placed. They are not part of the tasks: changing them replaces none.
const (
	// LabelStrategy is "spread" (the default) or "binpack".
	LabelStrategy = "skein.placement.strategy"
	// MaxPriority bounds priorities, both ways.
	MaxPriority = setting.MaxPriority
	// previewPriority is below all that a label can ask for.
	previewPriority = -MaxPriority - 1
)

func strategyOf(svc *store.Service) scheduler.Strategy {
	if setting.Strategy.Get(svc.Spec.Labels) == "binpack" {
		return scheduler.Binpack
	}
	return scheduler.Spread
}

// wishes are a service's; control has refused what cannot be read.
func wishes(view store.ReadTx, svc *store.Service) (scheduler.Strategy, int) {
	if svc == nil {
		return scheduler.Spread, 0
	}
	if previewstate.Includes(view, svc.Spec) {
		return strategyOf(svc), previewPriority
	}
	return strategyOf(svc), setting.Priority.Get(svc.Spec.Labels)
}

// YieldsTo reports whether the room of a service's tasks is free for another service, as that of a preview is for production.
func YieldsTo(view store.ReadTx, holder, claimant *store.Service) bool {
	return previewstate.Includes(view, holder.Spec) && !previewstate.Includes(view, claimant.Spec)
}
