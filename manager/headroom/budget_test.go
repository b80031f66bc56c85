package headroom

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/store/storetest"
)

func TestBudget(t *testing.T) {
	const mb = 1 << 20
	workers := func(ids ...string) (tenants []Tenant) {
		for _, id := range ids {
			tenants = append(tenants, Tenant{ID: id, Size: 250 * mb})
		}
		return tenants
	}
	reading := func(available int64, tasks map[string]int64) Reading {
		return Reading{AvailableMemory: available * mb, TotalMemory: 2000 * mb, TaskMemory: tasks}
	}
	grown := map[string]int64{"a": 250 * mb, "b": 250 * mb}

	for _, test := range []struct {
		name    string
		reading Reading
		tenants []Tenant
		asking  []Tenant
		want    int // how many of those fit
	}{
		{name: "room for two", reading: reading(600, grown), tenants: workers("a", "b"), asking: workers("x", "y", "z"), want: 2},
		{name: "no margin", reading: reading(260, grown), tenants: workers("a", "b"), asking: workers("x")},
		{name: "a task has started since", reading: reading(600, grown), tenants: workers("a", "b", "c"), asking: workers("x", "y"), want: 1},
		{name: "a task has ended since", reading: reading(100, grown), tenants: workers("a"), asking: workers("x", "y"), want: 1},
		{
			name:    "a task had yet to grow",
			reading: reading(400, map[string]int64{"a": 250 * mb, "b": 50 * mb}), tenants: workers("a", "b"), asking: workers("x"),
		},
		{
			name:    "another service starts",
			reading: reading(600, grown), tenants: append(workers("a", "b"), Tenant{ID: "db", Size: 400 * mb}), asking: workers("x"),
		},
		{name: "a task counts once", reading: reading(350, grown), tenants: workers("a", "b", "x"), asking: workers("x", "y"), want: 1},
		{name: "the node is not measured", reading: Reading{TaskMemory: grown}, asking: workers("x")},
		{name: "the service is not measured", reading: reading(1500, nil), asking: []Tenant{{ID: "x"}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			budget := NewBudget(test.reading, test.tenants)

			got := 0
			for _, tenant := range test.asking {
				if budget.Take(tenant) {
					got++
				}
			}
			if got != test.want {
				t.Errorf("%d fit, want %d", got, test.want)
			}
		})
	}
}

func TestTaskSize(t *testing.T) {
	for _, test := range []struct {
		name        string
		after       time.Duration
		bytes, want int64
	}{
		{name: "a larger task", after: time.Second, bytes: 300, want: 300},
		{name: "a task that has yet to grow", after: time.Minute, bytes: 10, want: 250},
		{name: "a service that has become smaller", after: time.Hour, bytes: 10, want: 10},
	} {
		t.Run(test.name, func(t *testing.T) {
			first := time.Unix(1_800_000_000, 0)
			if got := (taskSize{}).with(250, first).with(test.bytes, first.Add(test.after)).bytes; got != test.want {
				t.Errorf("got %d, want %d", got, test.want)
			}
		})
	}
}

func TestANodeIsMeasuredOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, _ := storetest.New()
		surveys := 0
		meter := New(st, func(context.Context, map[string][]string) map[string]Reading {
			surveys++
			return map[string]Reading{"a": {TotalMemory: 1000}}
		})

		for _, step := range []struct {
			name, node string
			after      time.Duration
			surveys    int
			total      int64
		}{
			{name: "the first request", node: "a", surveys: 1, total: 1000},
			{name: "another at once", node: "a", surveys: 1, total: 1000},
			{name: "a later one", node: "a", after: time.Minute, surveys: 2, total: 1000},
			{name: "a node that does not respond", node: "b", surveys: 3},
		} {
			time.Sleep(step.after) // virtual time
			meter.Latest(step.node)
			synctest.Wait()

			got := meter.Latest(step.node)
			if surveys != step.surveys || got.TotalMemory != step.total || !got.At.Equal(time.Now()) {
				t.Errorf("%s: got %+v after %d surveys", step.name, got, surveys)
			}
		}
	})
}
