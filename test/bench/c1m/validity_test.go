package c1m

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager"
)

func TestRaftTiming(t *testing.T) {
	for _, c := range []struct {
		name string
		options
		want int
	}{
		{"default", options{}, longElections},
		{"-kill-leader", options{kill: true}, shortElections},
		{"-raft-timing", options{timing: 1}, 1},
		{"both flags", options{timing: 7, kill: true}, 7},
	} {
		if got := c.raftTiming(); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

func TestShareCheck(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name string
		share
		want error
	}{
		{"alone on two cores", share{elapsed: 100 * s, used: 195 * s}, nil},
		{"just enough", share{elapsed: 100 * s, used: 150 * s}, nil},
		{"just too little", share{elapsed: 100 * s, used: 140 * s, idle: 9 * s}, errStarved},
		{"waiting on an idle machine", share{elapsed: 100 * s, used: 20 * s, idle: 175 * s}, nil},
		{"a short run on a busy machine", share{elapsed: 29 * s, used: s}, nil},
		{"a long run on a busy machine", share{elapsed: 30 * s, used: 9 * s}, errStarved},
		{"just begun", share{}, nil},
	} {
		if err := c.check(); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}

func TestWatchLeader(t *testing.T) {
	// A manager that does not run does not lead.
	former := &member{mgr: &manager.Manager{}}
	follower := &member{mgr: &manager.Manager{}}
	for _, c := range []struct {
		name    string
		members []*member
		want    error
	}{
		{"a leader that steps down ends the run", []*member{former, follower}, errLeaderLost},
		{"after a kill it waits for the next", []*member{follower}, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			managers := &cluster{all: c.members}
			if err := managers.watchLeader(ctx, former); !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", c.name, err, c.want)
			}
		})
	}
}
