package dispatcher

import (
	"time"

	"skein/manager/store"
	"skein/manager/store/firststart"
)

// firstStartPeriods caches the periods at one version of the store, because each costs the decoding of a deploy's record.
type firstStartPeriods struct {
	version    uint64
	byRevision map[templateKey]time.Duration
}

// of returns the value of Assignment.FirstStartPeriod.
func (p *firstStartPeriods) of(tx store.ReadTx, svc *store.Service, t *store.Task) time.Duration {
	if p.version != tx.Version() || p.byRevision == nil {
		p.version = tx.Version()
		p.byRevision = map[templateKey]time.Duration{}
	}

	key := templateKey{t.ServiceID, t.Revision}
	period, known := p.byRevision[key]
	if !known {
		period = firststart.Period(tx, svc, t.Revision)
		p.byRevision[key] = period
	}

	if period == 0 || !firststart.IsFirst(tx, t) {
		return 0
	}
	return period
}
