package proxy

import (
	"cmp"
	"time"
)

// hold is a request's wait for a task.
type hold struct {
	x       *exchange
	since   time.Time
	from    time.Time // the route's hold counts from then
	counted *traffic  // where it counts as held; nil: it does not wait

	awaitsDrain bool // it counts in heldForDrain too
}

// until waits for the next table, or only a moment if a task is about to open its port. It reports whether to try again.
func (h *hold) until(replaced <-chan struct{}, starting bool) bool {
	first := h.since.IsZero()
	if first {
		h.since = time.Now()
	}
	if h.counted == nil {
		h.counted = h.x.to.service.traffic
		h.counted.backlog.beginHold(h.since)
		if held := h.counted.held.Add(1); first && held > maxHeld {
			return false
		} else if first && held == 1 {
			h.x.proxy.reportSoon()
		}
	}
	var poll, over <-chan time.Time
	if starting {
		poll = time.After(startPoll)
	}
	if to := h.x.to; to.service.drains.Load() && to.Hold > 0 && !starting {
		h.from = time.Time{} // the drain has its own limit
		h.hurryDrains()
	} else {
		h.from = cmp.Or(h.from, time.Now())
		over = time.After(to.Hold - time.Since(h.from))
	}
	select {
	case <-replaced:
	case <-poll:
	case <-over:
		return false
	case <-h.x.in.Context().Done():
		return false
	}
	return true
}

// hurryDrains spares test requests: asking must not cut anybody off.
func (h *hold) hurryDrains() {
	if h.x.isTest() {
		return
	}
	h.x.to.hurryDrains()

	if !h.awaitsDrain {
		h.awaitsDrain = true
		if h.counted.heldForDrain.Add(1) == 1 {
			h.x.proxy.reportSoon()
		}
	}
}

func (h *hold) end() {
	if h.awaitsDrain {
		h.counted.heldForDrain.Add(-1)
		h.awaitsDrain = false
	}
	if h.counted != nil {
		h.counted.held.Add(-1)
		h.counted.backlog.endHold(time.Now())
		h.counted = nil
	}
}
