package forward_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// Rebalance stands for the requests that are harmless to repeat.
func (c *control) Rebalance(ctx context.Context, _ *api.RebalanceRequest) (*api.RebalanceReply, error) {
	_, err := c.CreateService(ctx, nil)
	return &api.RebalanceReply{}, err
}

// The leader is b.
func TestWhenEvenAHarmlessRequestIsNotRepeated(t *testing.T) {
	tests := []struct {
		name      string
		through   string
		forwarded bool // by another manager, which alone may try again
		failure   error
		wantCode  codes.Code
		wantCalls int
	}{
		{"the leader refuses it", "b", false, errkind.NotFound("no such service"), codes.NotFound, 1},
		{"a follower gets that refusal", "a", false, errkind.NotFound("no such service"), codes.NotFound, 1},
		{"forwarded to a leader that steps down", "b", true, errkind.Unavailable("leadership lost"), codes.Unavailable, 1},
		{"forwarded to a follower", "a", true, nil, codes.Unavailable, 0},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := start(t, 5*time.Second, "a", "b")
			c.e.set(all("b"))
			c.controls["b"].fail = test.failure
			ctx := t.Context()
			if test.forwarded {
				ctx = metadata.AppendToOutgoingContext(ctx, "skein-forwarded-node", "user", "skein-forwarded-addr", "192.0.2.1")
			}

			_, err := c.clients[test.through].Rebalance(ctx, &api.RebalanceRequest{})

			if calls := len(c.controls["b"].calls()); status.Code(err) != test.wantCode || calls != test.wantCalls {
				t.Errorf("%v after %d calls at the leader, want %v after %d", err, calls, test.wantCode, test.wantCalls)
			}
		})
	}
}

// The store reports a lost leadership by the kind of its error, and the write may have been committed all the same.
func TestALeaderDoesNotRepeatItsOwnWrite(t *testing.T) {
	c := start(t, time.Second, "a")
	c.e.set(all("a"))
	c.controls["a"].fail = errkind.Unavailable("leadership lost")

	_, err := c.clients["a"].CreateService(t.Context(), &api.CreateRequest{})

	if calls := len(c.controls["a"].calls()); status.Code(err) != codes.Unavailable || calls != 1 {
		t.Errorf("%v after %d calls, want unavailable after one", err, calls)
	}
}
