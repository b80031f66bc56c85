package main

import (
	"slices"
	"testing"
	"time"
)

func atMillisecond(ms int) time.Time { return time.UnixMilli(int64(ms)) }

func TestMostInOneSecond(t *testing.T) {
	tests := []struct {
		name         string
		milliseconds []int
		want         int
	}{
		{name: "no event"},
		{name: "a second apart", milliseconds: []int{0, 1000, 2000}, want: 1},
		{name: "a burst across a full second", milliseconds: []int{0, 1800, 1900, 2100, 2200, 5000}, want: 4},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var history socketHistory
			for _, ms := range test.milliseconds {
				history = append(history, socketEvent{At: atMillisecond(ms)})
			}

			if got := history.mostInOneSecond(); got != test.want {
				t.Errorf("got %d, want %d", got, test.want)
			}
		})
	}
}

func TestSpreadOfTwoReplicas(t *testing.T) {
	on := func(client int, task string) socketEvent {
		return socketEvent{Client: client, Kind: socketConnected, Replica: replica{Task: task}}
	}
	closed := func(client int) socketEvent { return socketEvent{Client: client, Kind: socketClosed} }

	tests := []struct {
		name    string
		history socketHistory
		want    []int
		isEven  bool
	}{
		{name: "an empty replica lowers the mean", history: socketHistory{on(0, "a"), on(1, "a")}, want: []int{2, 0}},
		{name: "the fullest is first", history: socketHistory{on(0, "a"), on(1, "b"), on(2, "b")}, want: []int{2, 1}},
		{name: "a client has moved", history: socketHistory{on(0, "a"), on(1, "a"), closed(1), on(1, "b")}, want: []int{1, 1}, isEven: true},
		{name: "a client has left", history: socketHistory{on(0, "a"), on(1, "b"), closed(1)}, want: []int{1, 0}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got := test.history.socketsByReplica(2)
			if !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
			if f := evenSpread(got); f.isMet != test.isEven {
				t.Errorf("got %+v", f)
			}
		})
	}
}

func TestJudgeScaleUp(t *testing.T) {
	begin := func(ms int, workers ...string) (history jobHistory) {
		for _, worker := range workers {
			history = append(history, jobEvent{Worker: worker, Kind: jobBegun, At: atMillisecond(ms)})
		}
		return history
	}
	scaledDown := begin(-3000, "a", "b", "c", "d", "e", "f")
	for _, worker := range []string{"c", "d", "e", "f"} {
		scaledDown = append(scaledDown, jobEvent{Worker: worker, Kind: workerSignalled})
	}

	tests := []struct {
		name  string
		later jobHistory
		isMet bool
	}{
		{name: "four new workers in time", later: begin(5000, "g", "h", "i", "j"), isMet: true},
		{name: "one is late", later: slices.Concat(begin(1000, "g", "h", "i"), begin(5001, "j"))},
		{name: "one takes four jobs", later: begin(1000, "g", "g", "g", "g")},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if f := slices.Concat(scaledDown, test.later).judgeScaleUp(atMillisecond(0)); f.isMet != test.isMet {
				t.Errorf("got %+v", f)
			}
		})
	}
}

func TestJudgeJobs(t *testing.T) {
	begun := jobEvent{Kind: jobBegun, Job: "1"}
	finished := jobEvent{Kind: jobFinished, Job: "1"}

	tests := []struct {
		name    string
		history jobHistory
		isMet   bool
	}{
		{name: "done once", history: jobHistory{begun, finished}, isMet: true},
		{name: "never begun"},
		{name: "cut off", history: jobHistory{begun}},
		{name: "cut off and repeated", history: jobHistory{begun, begun, finished}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if f := test.history.judgeJobs(1); f.isMet != test.isMet {
				t.Errorf("got %+v", f)
			}
		})
	}
}
