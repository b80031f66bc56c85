package verbs

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"skein/runtime/backoff"
)

// drainingWriter keeps its first error, and discards what follows. Closing the stream for a full disk would cut the command's input short.
type drainingWriter struct {
	to  io.Writer
	err error
}

func (w *drainingWriter) Write(p []byte) (int, error) {
	if w.err == nil {
		_, w.err = w.to.Write(p)
	}
	return len(p), nil
}

// watchedReader tells a stream that sends nothing from one that nobody reads.
type watchedReader struct {
	from    io.Reader
	reads   uint64
	pending atomic.Uint64 // the number of the read that waits, or 0
}

func (r *watchedReader) Read(p []byte) (int, error) {
	r.reads++
	r.pending.Store(r.reads)
	defer r.pending.Store(0)
	return r.from.Read(p)
}

// awaitSilence returns when one read has waited for a whole period after the sender's end, or ctx is done.
func (r *watchedReader) awaitSilence(ctx context.Context, period time.Duration, senderEnded func() bool) {
	var suspect uint64
	for backoff.Sleep(ctx, period) == nil {
		switch read := r.pending.Load(); {
		case read == 0:
		case read == suspect:
			return
		case senderEnded():
			suspect = read
		}
	}
}
