package metrics

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/route"
	"skein/manager/feature/usage"
)

func TestOnlyNewTasksAreAskedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var again map[string][]string
		h := &History{
			disconnect: func() {},
			survey: func(context.Context, map[string][]string) map[string]usage.Report {
				return map[string]usage.Report{
					"a": {Tasks: map[string]usage.Use{"old": {CPUs: 1}}, New: []string{"new"}},
					"b": {Tasks: map[string]usage.Use{"other": {CPUs: 3}}},
				}
			},
			resurvey: func(_ context.Context, asked map[string][]string) map[string]usage.Report {
				again = asked
				return map[string]usage.Report{"a": {Tasks: map[string]usage.Use{"new": {CPUs: 2}}}}
			},
		}
		reports := h.surveyWithRates(t.Context(), map[string][]string{"a": {"old", "new"}, "b": {"other"}})
		if want := map[string][]string{"a": {"new"}}; !reflect.DeepEqual(again, want) {
			t.Errorf("asked again about %v, want %v", again, want)
		}
		if want := map[string]usage.Use{"old": {CPUs: 1}, "new": {CPUs: 2}}; !reflect.DeepEqual(reports["a"].Tasks, want) {
			t.Errorf("measured %v, want %v", reports["a"].Tasks, want)
		}
	})
}

func TestHistoryCountsShedRequestsAsErrors(t *testing.T) {
	var o object
	o.setTraffic(route.Counters{Requests: 10, Errors: 2, Shed: 20, LeftQueue: 4}, 2*time.Second)

	if o.now.RequestsPerSecond != 17 || o.now.ErrorsPerSecond != 11 {
		t.Errorf("got %+v, want 17 requests and 11 errors a second", o.now)
	}
}
