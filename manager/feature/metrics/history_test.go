package metrics

import (
	"context"
	"errors"
	"math"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/series"
	"skein/manager/feature"
	"skein/manager/feature/usage"
	"skein/manager/store/storetest"
)

func TestPointsAreBoundedAndKeepMeansAndPeaks(t *testing.T) {
	var points []point
	const step = minInterval / watchedSpeedup
	for i := range int(2 * retention / step) {
		p := series.Point{Time: time.Unix(0, 0).Add(time.Duration(i) * step), CPUs: float64(i % 2), MemoryBytes: int64(i % 1000)}
		if points = extend(points, point{p, step}); len(points) > 180 {
			t.Fatalf("%d points after %d rounds", len(points), i)
		}
	}
	if all := window(points, time.Time{}, 1); len(all) != 1 || math.Abs(all[0].CPUs-0.5) > 0.001 || all[0].MemoryBytes != 999 {
		t.Errorf("all in one point: %+v", all)
	}
}

func TestHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := storetest.NewCluster(t, nil), time.Now()
		storetest.Commit(t, s,
			&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: "silent", Role: api.RoleWorker, Availability: "active"}}},
			&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "s", SpecJson: []byte(`{"Name":"web","Labels":{"skein.routes":"a.test"}}`)}}})
		h := NewHistory(feature.Env{Store: s}, func(string) route.Traffic {
			return route.Traffic{Total: route.Counters{Requests: 7 * uint64(time.Since(began).Seconds())}}
		})
		var rounds atomic.Int32
		h.survey = func(context.Context, map[string][]string) map[string]usage.Report {
			rounds.Add(1)
			return map[string]usage.Report{"silent": {Err: errors.New("it does not respond")}}
		}
		go func() { _ = h.lead(t.Context()) }()
		ask := func(query string) []series.Series {
			values, _ := url.ParseQuery(query)
			list, err := h.list(t.Context(), feature.Request{Query: values})
			if err != nil {
				t.Fatal(err)
			}
			return list
		}
		time.Sleep(10*time.Minute + 30*time.Second)
		if p := ask("kind=service&ref=web&since=3m")[0].Points; len(p) != 4 || p[3].RequestsPerSecond != 7 || !p[3].Time.Equal(time.Now()) {
			t.Errorf("three minutes of web: %+v", p)
		}
		if n := ask("kind=node")[0]; len(n.Points) != 1 || !strings.Contains(n.Problem, "does not respond") {
			t.Errorf("the silent node: %+v", n)
		}
		if rounds.Load() != 11 {
			t.Errorf("%d rounds, want one a minute and one for both clients", rounds.Load())
		}
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_DeleteService{DeleteService: "s"}})
		if time.Sleep(10 * time.Second); len(ask("kind=service")) != 0 {
			t.Error("a history outlives its service")
		}
	})
}
