package recent

import (
	"iter"

	"skein/manager/api/requestspb"
)

// keptSlices cover the period of sums, the slice that has just begun, and one more for a manager whose clock is behind.
const keptSlices = int64(requestspb.SumPeriod/requestspb.SumSlice) + 2

// history is what a node keeps of one service.
type history struct {
	requests ring
	errors   ring // those that have left requests
	slices   [keptSlices]timeSlice
}

type timeSlice struct {
	number   int64 // counted from 1970
	byPath   table[address]
	byClient table[client]
}

func sliceNumber(unixNanos int64) int64 { return max(unixNanos, 0) / int64(requestspb.SumSlice) }

func (h *history) add(rec *record) {
	h.keep(rec)

	number := sliceNumber(rec.ended)
	slice := &h.slices[number%keptSlices]
	if slice.number != number {
		slice.number = number
		slice.byPath.reset()
		slice.byClient.reset()
	}

	one := sumOf(rec)
	slice.byPath.add(&rec.address, one)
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
	oldErrors := h.errors
	h.errors = ring{size: fullErrors / divisor, lastLeft: oldErrors.lastLeft}
	for rec := range oldErrors.all() {
		h.errors.add(rec)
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
