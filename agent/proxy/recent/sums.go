package recent

import (
	"hash/maphash"
	"time"

	"skein/manager/api/requestspb"
)

// cutStreamWeight stands in for the time at tasks, of which an event stream has none. Its path would else be the first to lose its row.
const cutStreamWeight = time.Second

type sum struct {
	requests, errors, shed, reachedTask     uint32
	cutWebSockets, cutStreams, cutResponses uint32
	total, longest, atTask                  time.Duration
}

func sumOf(rec *record) sum {
	one := sum{requests: 1}
	if rec.isShed {
		one.shed = 1
	} else if rec.hasFailed() {
		one.errors = 1
	}

	switch requestspb.Cut(rec.cut) {
	case requestspb.Cut_WEBSOCKET:
		one.cutWebSockets = 1
	case requestspb.Cut_STREAM:
		one.cutStreams = 1
	case requestspb.Cut_RESPONSE:
		one.cutResponses = 1
	}

	if !rec.isStream {
		one.total = rec.duration
		one.longest = rec.duration
		one.atTask = rec.atTask
	}
	if one.atTask > 0 {
		one.reachedTask = 1
	}
	return one
}

func (s *sum) add(more sum) {
	s.requests += more.requests
	s.errors += more.errors
	s.shed += more.shed
	s.reachedTask += more.reachedTask
	s.cutWebSockets += more.cutWebSockets
	s.cutStreams += more.cutStreams
	s.cutResponses += more.cutResponses
	s.total += more.total
	s.atTask += more.atTask
	s.longest = max(s.longest, more.longest)
}

func (s *sum) hasCuts() bool { return s.cutWebSockets > 0 || s.cutStreams > 0 || s.cutResponses > 0 }

// weight is what keeps a row in a full table.
func (s *sum) weight() time.Duration {
	if s.cutStreams > 0 {
		return s.atTask + cutStreamWeight
	}
	return s.atTask
}

func (s *sum) encode() *requestspb.Group {
	return &requestspb.Group{
		Requests:    uint64(s.requests),
		Errors:      uint64(s.errors),
		Shed:        uint64(s.shed),
		ReachedTask: uint64(s.reachedTask),
		Total:       int64(s.total),
		Longest:     int64(s.longest),
		AtTask:      int64(s.atTask),

		CutWebsockets: uint64(s.cutWebSockets),
		CutStreams:    uint64(s.cutStreams),
		CutResponses:  uint64(s.cutResponses),
	}
}

type key interface {
	comparable
	String() string
}

// table sums requests up by a key, in a fixed number of rows. Each request is in exactly one row, or in other.
//
// When it is full, a new key takes over the lightest row and inherits its weight (the Space-Saving algorithm). So a key with more than
// one row's share of the time at tasks has a row, however many random paths a scanner asks for.
type table[K key] struct {
	size  int
	heads []head // one for each row, and apart from them so that a search reads few cache lines
	rows  []row[K]
	other sum
}

type head struct {
	hash   uint64
	weight time.Duration // of all keys that have had the row
}

type row[K key] struct {
	key K
	sum sum
}

var hashSeed = maphash.MakeSeed()

func (t *table[K]) add(k *K, more sum) {
	i := t.rowFor(k)
	t.heads[i].weight += more.weight()
	t.rows[i].sum.add(more)
}

func (t *table[K]) rowFor(k *K) int {
	hash := maphash.Comparable(hashSeed, *k)
	for i, h := range t.heads {
		if h.hash == hash && t.rows[i].key == *k {
			return i
		}
	}

	if t.rows == nil {
		t.heads = make([]head, 0, t.size)
		t.rows = make([]row[K], 0, t.size)
	}
	if len(t.rows) < t.size {
		t.heads = append(t.heads, head{hash: hash})
		t.rows = append(t.rows, row[K]{key: *k})
		return len(t.rows) - 1
	}

	i := t.lightestRow()
	t.other.add(t.rows[i].sum)
	t.heads[i].hash = hash
	t.rows[i] = row[K]{key: *k}
	return i
}

func (t *table[K]) lightestRow() (lightest int) {
	least := t.heads[0].weight
	for i, h := range t.heads {
		if h.weight < least {
			lightest = i
			least = h.weight
		}
	}
	return lightest
}

func (t *table[K]) reset() {
	t.heads = t.heads[:0]
	t.rows = t.rows[:0]
	t.other = sum{}
}

func (t *table[K]) resize(size int) {
	rows := t.rows
	*t = table[K]{size: size, other: t.other}
	for i := range rows {
		t.add(&rows[i].key, rows[i].sum)
	}
}

// addCutsTo is addTo for the rows with responses that a drain has cut.
func (t *table[K]) addCutsTo(groups requestspb.Groups) {
	if t.other.hasCuts() {
		groups.Add("", t.other.encode())
	}
	for i := range t.rows {
		if row := &t.rows[i]; row.sum.hasCuts() {
			groups.Add(row.key.String(), row.sum.encode())
		}
	}
}

func (t *table[K]) addTo(groups requestspb.Groups) {
	groups.Add("", t.other.encode())
	for i := range t.rows {
		groups.Add(t.rows[i].key.String(), t.rows[i].sum.encode())
	}
}

// addPagesTo is addTo with a group for each revision of a service.
func addPagesTo(groups requestspb.Groups, serviceID string, pages *table[page]) {
	groups.Add("", pages.other.encode())
	for i := range pages.rows {
		row := &pages.rows[i]

		g := row.sum.encode()
		if row.key.revision != 0 {
			g.ServiceId = serviceID
			g.Revision = row.key.revision
		}
		groups.Add(row.key.String(), g)
	}
}
