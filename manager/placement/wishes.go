package placement

import (
	"strconv"

	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/scheduler"
)

// Labels of a service by which it wishes how its tasks are placed. They are not part of the tasks: changing them replaces none.
const (
	// LabelStrategy is "spread" (the default) or "binpack".
	LabelStrategy = "skein.placement.strategy"
	// LabelPriority is a number; tasks of a higher one are placed first.
	LabelPriority = "skein.priority"
	// MaxPriority bounds priorities, both ways.
	MaxPriority = 1000
	// previewPriority is below all that a label can ask for.
	previewPriority = -MaxPriority - 1
)

// ParseStrategy reads the value of LabelStrategy.
func ParseStrategy(text string) (s scheduler.Strategy, ok bool) {
	switch text {
	case "", "spread":
		return scheduler.Spread, true
	case "binpack":
		return scheduler.Binpack, true
	}
	return scheduler.Spread, false
}

// ParsePriority reads the value of LabelPriority.
func ParsePriority(text string) (n int, ok bool) {
	if text == "" {
		return 0, true
	}
	n, err := strconv.Atoi(text)
	return n, err == nil && n >= -MaxPriority && n <= MaxPriority
}

// wishes are a service's; control has refused what cannot be read.
func wishes(view store.ReadTx, svc *store.Service) (scheduler.Strategy, int) {
	if svc == nil {
		return scheduler.Spread, 0
	}
	strategy, _ := ParseStrategy(svc.Spec.Labels[LabelStrategy])
	if previewstate.Includes(view, svc.Spec) {
		return strategy, previewPriority
	}
	priority, _ := ParsePriority(svc.Spec.Labels[LabelPriority])
	return strategy, priority
}

// YieldsTo reports whether the room of a service's tasks is free for another service, as that of a preview is for production.
func YieldsTo(view store.ReadTx, holder, claimant *store.Service) bool {
	return previewstate.Includes(view, holder.Spec) && !previewstate.Includes(view, claimant.Spec)
}
