package recent

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"skein/manager/api/requestspb"
)

// Recent answers a manager's query.
func (s *Store) Recent(_ context.Context, q *requestspb.Query) (*requestspb.Reply, error) {
	reply := &requestspb.Reply{CompleteSince: s.started.UnixNano(), KnowsCuts: true}
	if q.Grouping == requestspb.Grouping_NONE {
		s.list(q, reply)
	} else {
		s.sumUp(q, reply)
	}

	if q.CutsSince != 0 {
		s.sumUpCuts(q, reply)
	}
	return reply, nil
}

// eachHistory visits the history of each service of a query under its lock, and notes in the reply if one has found no room.
func (s *Store) eachHistory(q *requestspb.Query, reply *requestspb.Reply, visit func(serviceID string, h *history)) {
	services := *s.services.Load()
	ids := slices.Values(q.ServiceIds)
	if q.AllServices {
		ids = maps.Keys(services)
	}

	for id := range ids {
		svc := services[id]
		if svc == nil {
			continue
		}

		svc.mu.Lock()
		if svc.history != nil {
			reply.CompleteSince = max(reply.CompleteSince, svc.refusedAt)
			visit(id, svc.history)
		} else if svc.refusedAt != 0 {
			reply.Full = true
		}
		svc.mu.Unlock()
	}
}

func (s *Store) sumUp(q *requestspb.Query, reply *requestspb.Reply) {
	groups := requestspb.Groups{}
	s.eachHistory(q, reply, func(serviceID string, h *history) {
		for i := range h.slices {
			slice := &h.slices[i]
			if slice.number < sliceNumber(q.Since) {
				continue
			}

			if q.Grouping == requestspb.Grouping_BY_PATH {
				addPagesTo(groups, serviceID, &slice.byPath)
			} else {
				slice.byClient.addTo(groups)
			}
		}
	})
	reply.Groups = groups.Heaviest(int(q.Limit))
	reply.HasTaskTimes = true
}

func (s *Store) sumUpCuts(q *requestspb.Query, reply *requestspb.Reply) {
	groups := requestspb.Groups{}
	s.eachHistory(q, reply, func(_ string, h *history) {
		for i := range h.slices {
			if slice := &h.slices[i]; slice.number >= sliceNumber(q.CutsSince) {
				slice.byPath.addCutsTo(groups)
			}
		}
	})
	reply.Cuts = groups.MostCut(min(int(q.Limit), requestspb.MaxCutPathsOfANode))
}

func (s *Store) list(q *requestspb.Query, reply *requestspb.Reply) {
	// Requests that end during this query are left to the next one. Each earlier one is in its ring once its service's lock is free.
	reply.Position = &requestspb.Position{Run: s.run, Sequence: s.sequence.Load()}

	l := listing{query: q, reply: reply}
	if q.After.GetRun() == s.run {
		l.after = q.After.GetSequence()
	} else if q.After != nil {
		reply.Missed = true // the daemon before this one took its last requests along
	}
	s.eachHistory(q, reply, l.collect)

	l.trim()
	for _, m := range l.matches {
		reply.Records = append(reply.Records, m.encode(m.serviceID))
	}
}

// listing collects the newest records that match a query.
type listing struct {
	query   *requestspb.Query
	reply   *requestspb.Reply
	after   uint64 // the client has the records up to this one, or they are beyond the limit
	matches []*match
}

type match struct {
	record
	serviceID string
}

func (l *listing) collect(serviceID string, h *history) {
	var rings []*ring
	switch {
	case l.query.OnlyCut:
		for i := range h.cuts {
			rings = append(rings, &h.cuts[i])
			l.noteLeftOut(h.cuts[i].lastLeft)
		}
	case l.query.MinStatus >= http.StatusInternalServerError:
		rings = []*ring{&h.errors, &h.requests}
		l.noteLeftOut(h.errors.lastLeft)
	default:
		rings = []*ring{&h.errors, &h.requests}
		l.noteLeftOut(h.requests.lastLeft)
	}

	for _, r := range rings {
		for rec := range r.all() {
			if l.wants(rec) {
				l.matches = append(l.matches, &match{*rec, serviceID})
			}
		}
	}

	if len(l.matches) > 2*int(l.query.Limit) {
		l.trim()
	}
}

func (l *listing) wants(rec *record) bool {
	q := l.query
	isNew := l.after < rec.sequence && rec.sequence <= l.reply.Position.Sequence
	hasStatus := q.MaxStatus == 0 || q.MinStatus <= uint32(rec.status) && uint32(rec.status) <= q.MaxStatus
	return isNew && hasStatus && rec.ended >= q.Since
}

// trim sorts the matches, and drops the oldest beyond the limit.
func (l *listing) trim() {
	slices.SortFunc(l.matches, func(a, b *match) int { return cmp.Compare(a.sequence, b.sequence) })

	if excess := len(l.matches) - int(l.query.Limit); excess > 0 {
		last := l.matches[excess-1].mark
		l.noteLeftOut(last)
		l.after = last.sequence
		l.matches = slices.Delete(l.matches, 0, excess)
	}
}

func (l *listing) noteLeftOut(last mark) {
	l.reply.CompleteSince = max(l.reply.CompleteSince, last.ended)
	if l.query.After != nil && last.sequence > l.after {
		l.reply.Missed = true
	}
}
