package daemon

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/endpoint"
	"skein/runtime/reason"
)

func TestUntilInSequence(t *testing.T) {
	refused := errors.New("update out of sequence")
	viaDocker := func(code reason.Code) func(context.Context) error {
		return func(ctx context.Context) error {
			resp := &http.Response{Header: http.Header{}, Request: new(http.Request).WithContext(ctx)}
			endpoint.SetReason(resp.Header, reason.Reason{Code: code})
			noteLostRace(resp)
			return refused
		}
	}

	for _, test := range []struct {
		name      string
		fail      func(context.Context) error
		wantTries int
		want      error
	}{
		{"a race on our own client", func(context.Context) error { return reason.OutOfSequence.Mark(refused) }, 3, nil},
		{"a race on Docker's client", viaDocker(reason.OutOfSequence), 3, nil},
		{"another refusal with the same words", viaDocker(reason.Other), 1, refused},
		{"a write that may have been applied", func(context.Context) error { return ErrOutcomeUnknown }, 1, ErrOutcomeUnknown},
	} {
		t.Run(test.name, func(t *testing.T) {
			tries := 0
			err := UntilInSequence(t.Context(), func(ctx context.Context) error {
				tries++
				if tries < 3 {
					return test.fail(ctx)
				}
				return nil
			})
			if !errors.Is(err, test.want) || tries != test.wantTries {
				t.Errorf("got %v after %d tries, want %v after %d", err, tries, test.want, test.wantTries)
			}
		})
	}

	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := UntilInSequence(t.Context(), viaDocker(reason.OutOfSequence))
		if took := time.Since(start); !errors.Is(err, refused) || took < raceLimit || took > raceLimit+time.Second {
			t.Errorf("an edit that never wins ended with %v after %v", err, took)
		}
	})
}
