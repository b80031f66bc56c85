package daemon

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/endpoint"
	"skein/runtime/backoff"
	"skein/runtime/reason"
)

// raceLimit is how long an edit is repeated while other writes keep coming first.
const raceLimit = 30 * time.Second

// UntilInSequence runs an edit again for as long as the managers refuse its write because the object changed after it was read.
// The edit must read the object itself, write at most once, and make its requests with the context that it is given.
// No other error is repeated: after a lost connection, the write may have been applied.
func UntilInSequence(ctx context.Context, edit func(context.Context) error) error {
	pauses := backoff.Doubling{First: 20 * time.Millisecond, Max: 500 * time.Millisecond, Jitter: 1}
	deadline := time.Now().Add(raceLimit)

	for {
		var wasRefused atomic.Bool
		err := edit(context.WithValue(ctx, lostRaceKey{}, &wasRefused))

		lostRace := wasRefused.Load() || reason.Is(err, reason.OutOfSequence)
		if err == nil || !lostRace || time.Now().After(deadline) {
			return err
		}
		if err := backoff.Sleep(ctx, pauses.Next()); err != nil {
			return err
		}
	}
}

// RunUntilInSequence is UntilInSequence for an edit that takes its context from a command, as Docker's verbs do.
func RunUntilInSequence(cmd *cobra.Command, edit func() error) error {
	outer := cmd.Context()
	defer cmd.SetContext(outer)

	return UntilInSequence(outer, func(ctx context.Context) error {
		cmd.SetContext(ctx)
		return edit()
	})
}

// lostRaceKey leads from the context of a request to the flag of its edit.
type lostRaceKey struct{}

// withLostRaces tells UntilInSequence of a refusal's reason, which Docker's client drops from its errors.
func withLostRaces() command.CLIOption {
	return command.WithAPIClientOptions(client.WithHTTPResponseHook(noteLostRace))
}

func noteLostRace(resp *http.Response) {
	wasRefused, isEdit := resp.Request.Context().Value(lostRaceKey{}).(*atomic.Bool)
	if isEdit && endpoint.ReasonOf(resp.Header).Code == reason.OutOfSequence {
		wasRefused.Store(true)
	}
}
