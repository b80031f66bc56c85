// Package cron runs jobs on their schedules. The orchestrator leaves their services alone.
//
// A run is a task of the job's service. The transaction that creates it also stores the tick, and expects the version of the record that
// was read: so each tick has one run, whichever leader dies whenever. Runs that do not overlap share slot 1, and with it their volumes.
package cron

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/manager/store/stopstate"
)

// records are named by the id of the service.
const records store.Collection[record] = "cron"

type record struct {
	Schedule   string    // with the zone; a changed one has no ticks in the past
	Tick       time.Time // up to which all ticks have their run
	Number     uint64    // of the last run
	Generation uint32    // of the last task, which may be gone
	Runs       []cronjob.Run
}

type controller struct {
	agenda loop.Agenda[string]
}

func (*controller) Name() string { return "cron" }

func (*controller) Kinds() []store.Kind {
	return []store.Kind{store.KindService, store.KindTask, store.KindNode, store.KindDocument}
}

func (c *controller) Step(tx store.ReadTx, dirty loop.Keys, now time.Time) (changes loop.Changes, _ time.Time) {
	for _, id := range c.concerned(tx, dirty, now) {
		var txn []*api.Change
		var wake time.Time
		var j *job
		if err := store.Try(func() { j = load(tx, tx.Service(id), now) }); err != nil {
			slog.Error("a cron job is left as it is", "service", id, "err", err)
		} else if j != nil {
			j.advance()
			txn, wake = j.changes(), j.wake
		} else if tx.Document(records.ID(id)) != nil {
			txn = append(txn, records.Delete(id))
		}
		if c.agenda.Set(id, wake); txn != nil {
			changes = append(changes, loop.Change{Txn: &api.Txn{Changes: txn}, Key: store.Key{Kind: store.KindService, ID: id}})
		}
	}
	return changes, c.agenda.Next()
}

// concerned lists the ids of the services to look at.
func (c *controller) concerned(tx store.ReadTx, dirty loop.Keys, now time.Time) []string {
	ids, allJobs := map[string]bool{}, dirty.All
	for _, k := range dirty.Keys {
		switch k.Kind {
		case store.KindService:
			ids[k.ID] = true
		case store.KindTask:
			ids[k.ServiceID] = true
		case store.KindNode:
			allJobs = true
		default:
			if id, ok := records.Name(k); ok {
				ids[id] = true
			} else if _, ok := stopstate.Records.Name(k); ok {
				allJobs = true
			}
		}
	}
	more := c.agenda.Due(now)
	if allJobs {
		more = append(more, records.Names(tx, "")...)
	}
	for _, id := range more {
		ids[id] = true
	}
	if dirty.All {
		for _, s := range tx.Services() {
			ids[s.Id] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}
