package oom

import (
	"testing"
	"time"

	"skein/manager/api"
)

// An extra replica has come beside an only replica of 200 bytes. In each row a second task follows, when that has grown to 500.
func TestOnlyReplicaKeepsWhatItHadBeforeAnArrival(t *testing.T) {
	restart := &api.Assignment{Slot: 2, ExtraReplica: true}
	tests := []struct {
		name          string
		second        *api.Assignment
		comesAt, asks time.Duration
		want          int64
	}{
		{name: "scaling up", second: &api.Assignment{Slot: 3, ExtraReplica: true}, want: 500},
		{name: "an update", second: &api.Assignment{Slot: 2, Revision: 1, ExtraReplica: true}, want: 500},
		{name: "a restart", second: restart, want: 200},
		{name: "no extra replica", second: &api.Assignment{Slot: 1}, want: 200},
		{name: "it ran before this daemon", second: &api.Assignment{Slot: 3, ExtraReplica: true, State: uint32(api.TaskRunning)}, want: 200},
		{name: "the replicas have fitted", second: restart, asks: 5 * time.Minute},
		{name: "they keep restarting", second: restart, comesAt: 4 * time.Minute, asks: 8 * time.Minute, want: 200},
		{name: "a restart much later", second: restart, comesAt: time.Hour, asks: time.Hour},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			began := time.Now()
			r := newArrivals()
			r.add(&api.Assignment{TaskId: "first", Slot: 2, ExtraReplica: true}, began)
			r.protect(200, began)

			r.add(test.second, began.Add(test.comesAt))
			if got := r.protect(500, began.Add(test.asks)); got != test.want {
				t.Errorf("%d bytes count, want %d", got, test.want)
			}

			r.forget("first")
			r.forget(test.second.TaskId)
			if len(r.tasks)+len(r.replicaOf) > 0 {
				t.Errorf("removed tasks are still known: %+v", r)
			}
		})
	}
}
