package engine

import (
	"testing"

	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi"
	"skein/runtime"
	"skein/runtime/reason"
)

func TestWhoEndedARun(t *testing.T) {
	for _, tc := range []struct {
		name          string
		exit          runtime.Exit
		withoutDaemon bool
		want          reason.Cause
	}{
		{"crash", runtime.Exit{Code: 3}, false, ""},
		{"crash without a daemon", runtime.Exit{Code: 3}, true, ""},
		{"killed alone", runtime.Exit{Code: 137}, false, ""},
		{"killed with the daemon", runtime.Exit{Code: 137}, true, reason.ByNode},
		{"out of memory without a daemon", runtime.Exit{Code: 137, OOMKilled: true}, true, ""},
		{"killed with the supervisor", runtime.Exit{Code: 137, Unwatched: true}, false, reason.ByNode},
		{"crash without a supervisor", runtime.Exit{Code: 3, Unwatched: true}, false, ""},
		{"nobody saw it", runtime.Exit{Code: runtime.UnknownExit}, false, reason.ByNode},
		{"lease expired", runtime.Exit{Code: 137, Expired: true}, false, reason.ByNode},
		{"daemon gone for too long", runtime.Exit{Unattended: true}, true, reason.ByNode},
	} {
		b := newBench(t)
		c := b.e.containers.ByID(b.run("web", container.HostConfig{}))
		if tc.withoutDaemon {
			b.e.markEndedWithoutDaemon(c, tc.exit)
		} else {
			b.e.markEnded(c, tc.exit)
		}
		if got := c.Record().State.EndedBy; got != tc.want {
			t.Errorf("%s: ended by %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestStopIsTheOperators(t *testing.T) {
	b := newBench(t)
	id := b.run("web", container.HostConfig{})
	if err := b.e.ContainerStop(t.Context(), id, dockerapi.StopOptions{}); err != nil {
		t.Fatal(err)
	}
	if got := b.e.containers.ByID(id).Record().State.EndedBy; got != reason.ByOperator {
		t.Errorf("ended by %q", got)
	}
}
