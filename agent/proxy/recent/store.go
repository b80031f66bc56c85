// Package recent keeps a node's last HTTP requests for "skein requests", in memory and within MaxBytes.
//
// Each service has a ring of requests, a ring of errors, rings of the responses that a drain has cut, and sums by path and by client for
// the last minutes. Nothing runs between requests.
package recent

import (
	"iter"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"skein/manager/api/requestspb"
)

// MaxBytes bounds what all services keep together. It follows from the shares below, which TestMemoryIsBounded checks.
const MaxBytes = 24 << 20

// Up to fullShares services keep this much each. The shares halve whenever the services that have had a request double.
const (
	fullRequests = 512
	fullErrors   = 128
	fullCuts     = 64 // of one kind
	fullRows     = 64 // of one table of sums

	fullShares  = 32
	maxServices = fullShares * fullRows // a table then has one row
)

// Store is the node's requestspb.RequestsServer. Its methods are safe for concurrent use.
type Store struct {
	requestspb.UnimplementedRequestsServer

	run      uint32
	started  time.Time
	sequence atomic.Uint64                       // of the last request; raised only under the lock of that request's service
	services atomic.Pointer[map[string]*service] // by id; a map is never changed

	mu      sync.Mutex // taken before that of a service
	inUse   int        // services with a history
	divisor int        // of the full share
}

type service struct {
	mu        sync.Mutex
	history   *history // nil before the first request; set under both locks
	refusedAt int64    // when a request last found no room for a history
}

// NewStore returns a store without services.
func NewStore() *Store {
	s := &Store{run: rand.Uint32(), started: time.Now(), divisor: 1}
	s.services.Store(&map[string]*service{})
	return s
}

// SetServices names the services whose requests are kept, and drops those of all others.
func (s *Store) SetServices(ids iter.Seq[string]) {
	s.mu.Lock()
	defer s.mu.Unlock()

	old := *s.services.Load()
	next := make(map[string]*service, len(old))
	s.inUse = 0
	for id := range ids {
		svc := old[id]
		if svc == nil {
			svc = &service{}
		}
		if svc.history != nil {
			s.inUse++
		}
		next[id] = svc
	}

	s.services.Store(&next)
	s.fitShares()
}

// Add keeps a masked copy of a request.
func (s *Store) Add(serviceID string, r *Request) {
	svc := (*s.services.Load())[serviceID]
	if svc == nil {
		return
	}

	var rec record
	rec.fill(r)

	svc.mu.Lock()
	if svc.history == nil {
		svc.mu.Unlock()
		s.beginHistory(serviceID)
		svc.mu.Lock()
	}
	defer svc.mu.Unlock()

	if svc.history == nil {
		svc.refusedAt = rec.ended
		return
	}
	rec.sequence = s.sequence.Add(1)
	svc.history.add(&rec)
}

func (s *Store) beginHistory(serviceID string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	svc := (*s.services.Load())[serviceID]
	if svc == nil || svc.history != nil || s.inUse == maxServices {
		return
	}
	s.inUse++
	s.fitShares()

	svc.mu.Lock()
	defer svc.mu.Unlock()
	svc.history = &history{}
	svc.history.resize(s.divisor)
}

// fitShares resizes all histories if the number of services in use calls for another share.
func (s *Store) fitShares() {
	divisor := 1
	for s.inUse > divisor*fullShares {
		divisor *= 2
	}
	if divisor == s.divisor {
		return
	}

	s.divisor = divisor
	for _, svc := range *s.services.Load() {
		svc.mu.Lock()
		if svc.history != nil {
			svc.history.resize(divisor)
		}
		svc.mu.Unlock()
	}
}
