package engine

import (
	"context"
	"maps"
	"sync"
	"time"

	"skein/runtime/backoff"
)

// backlogRetry is short, because a restart of the daemon forgets the backlog.
const backlogRetry = time.Second

// backlog has the writes that a full or failed disk has refused, and repeats them until they succeed.
type backlog struct {
	added chan struct{} // capacity 1

	mu     sync.Mutex
	writes map[backlogKey]func() error
}

// backlogKey keeps a container from having more than one write of each kind.
type backlogKey struct {
	container string
	isRemoval bool
}

func newBacklog() *backlog {
	return &backlog{added: make(chan struct{}, 1), writes: map[backlogKey]func() error{}}
}

func (b *backlog) add(key backlogKey, write func() error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.writes[key] = write
	select {
	case b.added <- struct{}{}:
	default:
	}
}

// run returns when ctx is done, after one last try.
func (b *backlog) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-b.added:
			_ = backoff.Sleep(ctx, backlogRetry)
		}
		b.retry()
	}
}

func (b *backlog) retry() {
	b.mu.Lock()
	writes := maps.Clone(b.writes)
	clear(b.writes)
	b.mu.Unlock()
	for key, write := range writes {
		if write() != nil {
			b.add(key, write)
		}
	}
}
