package agent

import (
	"bytes"
	"context"
	"errors"

	"skein/runtime/aligned"
)

var errDescription = errors.New("the description of this node has changed")

// watchDescription ends the session when the node is no longer as its hello described it, so that the next hello says it: a volume plugin may
// start after the daemon. It returns with the session.
func (a *Agent) watchDescription(ctx context.Context, said []byte, end context.CancelCauseFunc) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-aligned.After(factsEvery):
		}
		if now, err := a.cfg.Executor.Describe(ctx); err == nil && !bytes.Equal(now, said) {
			end(errDescription)
		}
	}
}
