package alerts

import (
	"maps"
	"slices"
	"time"

	"skein/manager/api/alert"
)

// sameIncident is the time within which the effects of one cause have all fired. Later trouble of the same service is news.
const sameIncident = 5 * time.Minute

// earlierWithSameCause returns the alert that has already told people what a would tell them, if there is one.
//
// Such an alert is stored all the same, because receivers, metrics and events that select its kind must still get it.
func earlierWithSameCause(a alert.Alert, active map[string]alert.Alert) alert.Ref {
	if a.Cause == "" || a.Kind == alert.Volume { // The alert of a volume has the command that brings the data back.
		return alert.Ref{}
	}
	for _, name := range slices.Sorted(maps.Keys(active)) {
		earlier := active[name]
		// Within one stack, whoever may see the one alert may see the other.
		related := earlier.Cause == a.Cause && earlier.Stack == a.Stack && a.FiredAt.Sub(earlier.FiredAt) <= sameIncident
		worse := a.Outage && !earlier.Outage
		if related && !worse && earlier.PartOf.ID == "" {
			return alert.Ref{ID: earlier.ID, Kind: earlier.Kind}
		}
	}
	return alert.Ref{}
}

// withoutParts leaves out the alerts that are part of another one in the list.
func withoutParts(list []alert.Alert) []alert.Alert {
	listed := map[string]bool{}
	for _, a := range list {
		listed[a.ID] = true
	}
	return slices.DeleteFunc(list, func(a alert.Alert) bool { return a.PartOf.ID != "" && listed[a.PartOf.ID] })
}
