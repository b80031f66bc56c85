package backups

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// stallLimit ends a transfer in which no byte has moved for so long, and any other request to a target.
const stallLimit = 10 * time.Minute

var errStalled = errkind.Unavailable("nothing was transferred for %v: check the target, the node and the network between them", stallLimit)

// resticBacklog is how long restic may upload within a limit without reading, while it empties its buffers.
func resticBacklog(limit int64) time.Duration {
	const buffered = 128 << 20 // packs of 16 MiB: one for each of five connections, and those being filled
	if limit == 0 {
		return 0
	}
	return time.Duration(buffered/limit) * time.Second
}

// transfer is one file on its way to or from a target. It keeps to a limit, and is cancelled when none of its readers moves.
type transfer struct {
	ctx      context.Context
	patience time.Duration
	stall    *time.Timer
	limit    int64 // bytes a second; 0: none

	mu   sync.Mutex
	free time.Time // from when the limit allows the next byte
}

func startTransfer(ctx context.Context, cancel context.CancelCauseFunc, patience time.Duration, limit int64) *transfer {
	stall := time.AfterFunc(patience, func() { cancel(errStalled) })
	return &transfer{ctx: ctx, patience: patience, stall: stall, limit: limit}
}

func (t *transfer) stop() { t.stall.Stop() }

// watched returns a reader whose reads count as movement.
func (t *transfer) watched(r io.Reader) io.Reader {
	return readerFunc(func(p []byte) (int, error) {
		n, err := r.Read(p)
		t.stall.Reset(t.patience)
		return n, err
	})
}

// paced is watched within the limit, which all such readers of the transfer share.
func (t *transfer) paced(r io.Reader) io.Reader {
	r = t.watched(r)
	if t.limit == 0 {
		return r
	}
	return readerFunc(func(p []byte) (int, error) {
		n, err := r.Read(p[:min(int64(len(p)), t.limit)])
		if err := backoff.Sleep(t.ctx, t.delayFor(n)); err != nil {
			return n, err
		}
		return n, err
	})
}

// delayFor books bytes against the limit, and returns how long they have to wait.
func (t *transfer) delayFor(bytes int) time.Duration {
	const burst = 100 * time.Millisecond // makes up for sleeps that take longer than asked
	t.mu.Lock()
	defer t.mu.Unlock()
	if earliest := time.Now().Add(-burst); t.free.Before(earliest) {
		t.free = earliest
	}
	t.free = t.free.Add(time.Duration(bytes) * time.Second / time.Duration(t.limit))
	return time.Until(t.free)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// counting counts what is read. A folder that has failed may still be reading.
type counting struct {
	r     io.Reader
	bytes atomic.Int64
}

func (c *counting) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}
