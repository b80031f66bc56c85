package recent

import (
	"iter"

	"skein/manager/api/requestspb"
)

// keptSlices cover the period of sums, the slice that has just begun, and one more for a manager whose clock is behind.
const keptSlices = int64(requestspb.SumPeriod/requestspb.SumSlice) + 2

// cutKinds are the values of requestspb.Cut other than NOT_CUT.
const cutKinds = int(requestspb.Cut_RESPONSE)

// history is what a node keeps of one service.
type history struct {
	requests ring
	errors   ring // those that have left requests
	slices   [keptSlices]timeSlice

	// cuts has copies of the responses that a drain has cut. With a ring for each kind, the thousands of WebSockets that a deploy ends
	// push out neither an error nor a download.
	cuts [cutKinds]ring
}

type timeSlice struct {
	number   int64 // counted from 1970
	byPath   table[page]
	byClient table[client]
}

func sliceNumber(unixNanos int64) int64 { return max(unixNanos, 0) / int64(requestspb.SumSlice) }

func (h *history) add(rec *record) {
	h.keep(rec)
	if rec.wasCut() {
		h.cuts[rec.cut-1].add(rec)
	}

	number := sliceNumber(rec.ended)
	slice := &h.slices[number%keptSlices]
	if slice.number != number {
		slice.number = number
		slice.byPath.reset()
		slice.byClient.reset()
	}

	one := sumOf(rec)
	slice.byPath.add(&rec.page, one)
	slice.byClient.add(&rec.client, one)
}

func (h *history) keep(rec *record) {
	if leaving := h.requests.nextToLeave(); leaving != nil && leaving.hasFailed() {
		h.errors.add(leaving)
	}
	h.requests.add(rec)
}

// resize gives the history a fraction of the full share. It keeps the newest records, and the totals of all sums.
func (h *history) resize(divisor int) {
	h.errors.resize(fullErrors / divisor)
	for i := range h.cuts {
		h.cuts[i].resize(fullCuts / divisor)
	}

	oldRequests := h.requests
	h.requests = ring{size: fullRequests / divisor, lastLeft: oldRequests.lastLeft}
	for rec := range oldRequests.all() {
		h.keep(rec)
	}

	for i := range h.slices {
		h.slices[i].byPath.resize(fullRows / divisor)
		h.slices[i].byClient.resize(fullRows / divisor)
	}
}

// ring keeps the last records that it was given.
type ring struct {
	size     int
	records  []record // allocated for the first one
	oldest   int
	lastLeft mark
}

// nextToLeave returns the record that the next one replaces, or nil while there is room.
func (r *ring) nextToLeave() *record {
	if len(r.records) < r.size {
		return nil
	}
	return &r.records[r.oldest]
}

func (r *ring) add(rec *record) {
	if r.records == nil {
		r.records = make([]record, 0, r.size)
	}

	leaving := r.nextToLeave()
	if leaving == nil {
		r.records = append(r.records, *rec)
		return
	}
	r.lastLeft = leaving.mark
	*leaving = *rec
	r.oldest = (r.oldest + 1) % r.size
}

// resize keeps the newest records.
func (r *ring) resize(size int) {
	old := *r
	*r = ring{size: size, lastLeft: old.lastLeft}
	for rec := range old.all() {
		r.add(rec)
	}
}

// all yields the oldest record first.
func (r *ring) all() iter.Seq[*record] {
	return func(yield func(*record) bool) {
		for i := range r.records {
			if !yield(&r.records[(r.oldest+i)%r.size]) {
				return
			}
		}
	}
}
