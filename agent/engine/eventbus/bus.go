// Package eventbus delivers the node's events to listeners (docker events) and keeps a short history.
package eventbus

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/agent/api/dockerapi"
)

const (
	eventHistory = 1024 // what `docker events --since` can look back on, as in docker's engine 256, a little longer
	eventQueue   = 256  // of one listener; one that falls further behind is cut off
)

// Bus hands the engine's events to listeners and remembers the last ones.
type Bus struct {
	mu      sync.Mutex
	history []events.Message
	counts  map[events.Action]uint64 // of containers; the keys are fixed
	subs    map[chan events.Message]struct{}
}

// New returns an empty bus.
func New() *Bus {
	counts := map[events.Action]uint64{events.ActionStart: 0, events.ActionDie: 0, events.ActionOOM: 0}
	return &Bus{subs: map[chan events.Message]struct{}{}, counts: counts}
}

// ContainerCounts returns how many containers started, died and ran out of memory.
func (b *Bus) ContainerCounts() map[events.Action]uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.counts)
}

func (b *Bus) publish(m events.Message) {
	now := time.Now()
	m.Scope, m.Time, m.TimeNano = "local", now.Unix(), now.UnixNano()
	b.add(m)
}

// ClusterEvent publishes an event that already has its scope and time, such as one from the managers.
func (b *Bus) ClusterEvent(m events.Message) { b.add(m) }

func (b *Bus) add(m events.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.history) == eventHistory {
		b.history = b.history[1:] // append copies the rest only now and then
	}
	b.history = append(b.history, m)
	if _, ok := b.counts[m.Action]; ok && m.Type == events.ContainerEventType {
		b.counts[m.Action]++
	}
	for ch := range b.subs {
		select {
		case ch <- m:
		default:
			delete(b.subs, ch)
			close(ch)
		}
	}
}

// subscribe returns past events from since on, and a channel of those to come; it is closed when the listener is too slow.
func (b *Bus) subscribe(since time.Time) ([]events.Message, chan events.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var past []events.Message
	if !since.IsZero() {
		for _, m := range b.history {
			if m.TimeNano >= since.UnixNano() {
				past = append(past, m)
			}
		}
	}
	ch := make(chan events.Message, eventQueue)
	b.subs[ch] = struct{}{}
	return past, ch
}

func (b *Bus) unsubscribe(ch chan events.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.subs[ch]; ok {
		delete(b.subs, ch)
		close(ch)
	}
}

// Listeners counts the open event streams.
func (b *Bus) Listeners() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.subs)
}

// Events streams from since (zero: now) until ctx is done or until is reached.
func (b *Bus) Events(ctx context.Context, since, until time.Time, f dockerapi.Filters) (<-chan events.Message, error) {
	past, ch := b.subscribe(since)
	out := make(chan events.Message)
	var deadline <-chan time.Time
	if !until.IsZero() {
		t := time.NewTimer(time.Until(until))
		context.AfterFunc(ctx, func() { t.Stop() })
		deadline = t.C
	}
	send := func(m events.Message) bool {
		if !until.IsZero() && m.TimeNano > until.UnixNano() {
			return false
		}
		if !eventMatches(m, f) {
			return true
		}
		select {
		case out <- m:
			return true
		case <-ctx.Done():
			return false
		}
	}
	go func() { // owned by the caller's ctx
		defer close(out)
		defer b.unsubscribe(ch)
		for _, m := range past {
			if !send(m) {
				return
			}
		}
		for {
			select {
			case m, ok := <-ch:
				if !ok || !send(m) {
					return
				}
			case <-deadline:
				return
			case <-ctx.Done():
				return
			}
		}
	}()
	return out, nil
}
