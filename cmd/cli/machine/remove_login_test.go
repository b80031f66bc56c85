package machine

import (
	"errors"
	"fmt"
	"testing"

	"skein/cmd/cli/remote"
)

func TestCauseOfFailedLogin(t *testing.T) {
	unreachable := &remote.Error{Kind: remote.ErrUnreachable, Detail: "No route to host"}
	// A machine that refuses a login is running, so the advice to mend the login holds.
	refused := &remote.Error{Kind: remote.ErrLoginRefused, Detail: "Permission denied"}
	for err, want := range map[error]string{
		fmt.Errorf("inspect it: %w", unreachable): unreachable.Detail,
		refused:                         refused.Error(),
		errors.New("no login is known"): "no login is known",
	} {
		if got := causeOfFailedLogin(err); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}
