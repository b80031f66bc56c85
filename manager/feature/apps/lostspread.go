// This file finds the services whose spread a rebalance would mend.

package apps

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"skein/manager/api/health"
	"skein/manager/placement"
	"skein/manager/store"
)

const (
	// While the store changes, a plan is reused for planReuseFactor times as long as it took, up to maxPlanReuse. So a small cluster gets
	// fresh answers, and a web UI that polls costs a large one little.
	planReuseFactor = 500
	maxPlanReuse    = 10 * time.Minute
)

// lostSpreads keeps what the last plan of a rebalance has shown. Only one is made at a time.
type lostSpreads struct {
	mu        sync.Mutex
	version   uint64 // of the store
	expires   time.Time
	byService map[string]*health.LostSpread // by id; never changed
}

// lostSpreads returns them by the service's id. It makes no plan while all services are well spread. So the advice also ends with the
// rebalance, however old the plan is.
func (j *Judge) lostSpreads(now time.Time) map[string]*health.LostSpread {
	var lopsided []string
	j.Store.View(func(tx store.ReadTx) { lopsided = placement.Lopsided(tx) })
	if len(lopsided) == 0 {
		return nil
	}

	planned := j.spreads.get(j.Store, now)
	lost := map[string]*health.LostSpread{}
	for _, id := range lopsided {
		lost[id] = planned[id]
	}
	return lost
}

func (v *verdict) lostSpread(lost *health.LostSpread) {
	if lost == nil {
		return
	}

	v.LostSpread = lost
	text := fmt.Sprintf("no replica runs in %s=%s", strings.TrimPrefix(lost.Over, "node.labels."), nameSome(lost.Missing))
	v.advise(health.SpreadLost, text, "An admin can fix that with: skein rebalance --apply")
}

func (l *lostSpreads) get(s *store.Store, now time.Time) map[string]*health.LostSpread {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.version == s.Version() || now.Before(l.expires) {
		return l.byService
	}

	began := time.Now()
	s.View(func(tx store.ReadTx) {
		l.version = tx.Version()
		l.byService = nil
		// If a document does not decode, the health is still worth an answer.
		_ = store.Try(func() { l.byService = placement.LostSpreads(tx) })
	})
	l.expires = now.Add(min(planReuseFactor*time.Since(began), maxPlanReuse))
	return l.byService
}
